"""Makes REST calls and uploads for the mlflow backend with the MLflow client that the user has installed.

REST calls are never repeated here after they may have reached the server: the backend decides that.
"""

import copy
import logging
import os
import threading
from collections.abc import Iterator
from typing import Any

from channel import BridgeError, Json, describe, redact, require, secrets, serve

PLUGINS = {"arn": ("sagemaker_mlflow", "sagemaker-mlflow"), "azureml": ("azureml.mlflow", "azureml-mlflow")}
"""The module and the package that MLflow needs, by the scheme of the tracking URI."""
STORES = {
    "s3": ("boto3", "boto3"),
    "r2": ("boto3", "boto3"),
    "b2": ("boto3", "boto3"),
    "gs": ("google.cloud.storage", "google-cloud-storage"),
    "wasbs": ("azure.storage.blob", "azure-storage-blob azure-identity"),
    "abfss": ("azure.storage.filedatalake", "azure-storage-file-datalake azure-identity"),
    "azureml": PLUGINS["azureml"],
}
"""The same by the scheme of the artifact root."""
UNSENT = {"NewConnectionError", "ConnectTimeoutError", "ProxyError", "SSLCertVerificationError"}


def causes(error: BaseException | None) -> Iterator[BaseException]:
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__


class SdkWarning(logging.Handler):
    """MLflow logs why the Databricks SDK could not log in, and raises an error without the reason."""

    text = ""

    def emit(self, record: logging.LogRecord) -> None:
        if record.getMessage().startswith("Failed to create databricks SDK"):
            self.text = record.getMessage()


class Client:
    def __init__(self, uri: str) -> None:
        self._uri = uri
        self._lock = threading.Lock()
        self._sdk_warning = SdkWarning()
        self._store: Any = None
        self._databricks: tuple[Any, Any] | None = None
        self._repositories: dict[str, Any] = {}

    def load(self, root: str | None = None) -> Json:
        """Checks that this Python can reach the tracking server, or else the artifact `root`."""
        require("mlflow.utils.rest_utils", "mlflow-skinny")
        logging.getLogger("mlflow.utils.databricks_utils").addHandler(self._sdk_warning)
        plugin = PLUGINS.get(self._uri.partition(":")[0])
        if plugin is not None:
            require(*plugin)
        if root is not None:
            self._repository(root)
            return {}
        credentials, _ = self._login()
        if credentials.aws_sigv4:
            require("requests_auth_aws_sigv4", "requests-auth-aws-sigv4 boto3")
        elif credentials.auth:
            from mlflow.tracking.request_auth.registry import fetch_auth

            # MLflow itself would send the request without credentials.
            if fetch_auth(credentials.auth) is None:
                raise BridgeError("missing", f"has no plug-in for MLFLOW_TRACKING_AUTH={credentials.auth}")
        return {"host": credentials.host}

    def call(self, method: str, path: str, body: str | None, timeout: float) -> Json:
        """Makes one REST call. `path` includes the query, and `timeout` is in seconds."""
        response = self._send(method, path, body, timeout)
        if response.status_code in (401, 403) and self._databricks is not None:
            # The token was revoked, or the profile has changed. The SDK renews only by the expiry time.
            self._databricks = None
            response = self._send(method, path, body, timeout)
        text = response.content.decode("utf-8", "replace")
        headers = {name: response.headers.get(name) for name in ("date", "retry-after", "x-request-id")}
        return {
            "status": response.status_code,
            "headers": {name: value for name, value in headers.items() if value is not None},
            "text": text if response.ok else redact(text),
        }

    def upload(self, root: str, file: str, folder: str) -> Json:
        """Stores `file` under its own name in `folder`, which is relative to the artifact `root`."""
        from mlflow.store.artifact.artifact_repo import verify_artifact_path

        try:
            verify_artifact_path(folder or None)
        except Exception as error:
            raise BridgeError("invalid", str(error)) from error
        try:
            self._repository(root).log_artifact(file, folder or None)
        except Exception:
            # A repository may hold credentials that have expired.
            self._repositories.pop(root, None)
            raise
        return {}

    def _repository(self, root: str) -> Any:
        from mlflow.store.artifact.artifact_repository_registry import get_artifact_repository
        from mlflow.utils.uri import add_databricks_profile_info_to_artifact_uri

        repository = self._repositories.get(root)
        if repository is None:
            needed = STORES.get(root.partition(":")[0])
            if needed is not None:
                require(*needed)
            repository = get_artifact_repository(add_databricks_profile_info_to_artifact_uri(root, self._uri))
            self._repositories[root] = repository
        return repository

    def _login(self) -> tuple[Any, Json]:
        """Returns current credentials, and further arguments of `http_request`."""
        from mlflow.tracking._tracking_service.utils import _get_store

        with self._lock:
            databricks = self._databricks
            if databricks is None:
                self._store = self._store or _get_store(self._uri)
                credentials = self._host_credentials()
                secrets.update(filter(None, (credentials.token, credentials.password)))
                if not getattr(credentials, "use_databricks_sdk", False):
                    return credentials, {}
                databricks = self._databricks = without_sdk_transport(credentials)
            credentials, config = databricks
            headers = config.authenticate()

        def authorize(request: Any) -> Any:
            request.headers.update(headers)
            return request

        return credentials, {"auth": authorize}

    def _host_credentials(self) -> Any:
        self._sdk_warning.text = ""
        try:
            credentials = self._store.get_host_creds()
        except Exception as error:
            raise BridgeError("failed", self._sdk_warning.text or describe(error)) from error
        if self._sdk_warning.text and not (credentials.token or credentials.password):
            raise BridgeError("failed", self._sdk_warning.text)
        return credentials

    def _send(self, method: str, path: str, body: str | None, timeout: float) -> Any:
        import requests
        from mlflow.utils.rest_utils import http_request

        credentials, arguments = self._login()
        if body is not None:
            arguments.update(data=body.encode(), extra_headers={"Content-Type": "application/json"})
        try:
            response = http_request(
                credentials,
                path,
                method,
                max_retries=0,
                retry_codes=(),
                raise_on_status=False,
                timeout=timeout,
                **arguments,
            )
        except Exception as error:
            chain = list(causes(error))
            network = next((one for one in chain if isinstance(one, requests.RequestException)), None)
            if network is None:
                raise
            is_unsent = any(kind.__name__ in UNSENT for one in chain for kind in type(one).__mro__)
            raise BridgeError("unsent" if is_unsent else "unsure", describe(network)) from error
        if not response.ok:
            secrets.add(response.request.headers.get("Authorization", "").partition(" ")[2])
        return response


def without_sdk_transport(credentials: Any) -> tuple[Any, Any]:
    """Separates the Databricks SDK's login, which renews tokens, from its HTTP client.

    That client repeats requests that time out, which could create a run twice.
    """
    from databricks.sdk.config import Config

    if credentials.use_secret_scope_token:
        config = Config(host=credentials.host, token=credentials.token)
    elif credentials.databricks_auth_profile:
        config = Config(profile=credentials.databricks_auth_profile)
    else:
        config = Config()
    plain = copy.copy(credentials)
    plain.host = config.host
    plain.use_databricks_sdk = False
    plain.token = plain.username = plain.password = plain.client_secret = None
    return plain, config


if __name__ == "__main__":
    serve(Client(os.environ["MLFLOW_TRACKING_URI"]))
