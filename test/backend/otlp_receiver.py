"""Takes OTLP/HTTP as protobuf or JSON, by the vendor's own schema: what it does not know is refused.

    python otlp_receiver.py PORT DIRECTORY

Writes a line per call to metrics.json and logs.json, as a collector's file exporter does. Points of a metric
`refused` it takes the rest without.
"""

import gzip
import json
import pathlib
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from google.protobuf.json_format import MessageToDict, MessageToJson, Parse, ParseError
from google.protobuf.message import DecodeError
from opentelemetry.proto.collector.logs.v1.logs_service_pb2 import ExportLogsServiceRequest
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import (
    ExportMetricsServiceRequest,
    ExportMetricsServiceResponse,
)

TYPES = {"metrics": ExportMetricsServiceRequest, "logs": ExportLogsServiceRequest}
PORT, PLACE = int(sys.argv[1]), pathlib.Path(sys.argv[2])


def refused(request):
    """Number of points that are refused; they are taken out."""
    count = 0
    for resource in getattr(request, "resource_metrics", ()):
        for scope in resource.scope_metrics:
            for metric in [each for each in scope.metrics if each.name == "refused"]:
                count += len(metric.gauge.data_points)
                scope.metrics.remove(metric)
    return count


def decoded(message_type, data):
    request = message_type.FromString(data)
    size = request.ByteSize()
    request.DiscardUnknownFields()
    if request.ByteSize() != size:
        raise DecodeError("the request has unknown fields")
    return request


class Receiver(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self, status, body):
        is_json = isinstance(body, dict)
        data = json.dumps(body).encode() if is_json else body
        self.send_response(status)
        self.send_header("content-type", "application/json" if is_json else "application/x-protobuf")
        self.send_header("content-length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self):
        self.answer(200, {})

    def do_POST(self):
        kind = self.path.removeprefix("/v1/")
        data = self.rfile.read(int(self.headers["content-length"]))
        if self.headers["content-encoding"] == "gzip":
            data = gzip.decompress(data)
        if self.headers["x-key"] != "a key, of 2 parts":
            return self.answer(401, {"message": f"not the key: {self.headers['x-key']}"})
        is_json = self.headers["content-type"] == "application/json"
        try:
            request = Parse(data, TYPES[kind]()) if is_json else decoded(TYPES[kind], data)
        except (ParseError, DecodeError) as error:
            return self.answer(400, {"code": 3, "message": str(error)})
        count = refused(request)
        if request.ByteSize() > 0:  # Like the collector, skip the empty request at the start of a run.
            with open(PLACE / f"{kind}.json", "a") as file:
                file.write(MessageToJson(request, indent=None) + "\n")
        partial = {"rejected_data_points": count, "error_message": "no such metric"}
        response = ExportMetricsServiceResponse(partial_success=partial if count else None)
        return self.answer(200, MessageToDict(response) if is_json else response.SerializeToString())


ThreadingHTTPServer(("127.0.0.1", PORT), Receiver).serve_forever()
