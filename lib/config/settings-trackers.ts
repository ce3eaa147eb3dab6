/** Settings of single trackers: of what their own tools read too, names and meaning are theirs. */
import { COMET_SERIES_POINTS } from '../base/limits.ts'
import { COMET_CALLS, COMET_METRICS, COMET_OTHER, COMET_OUTPUT, COMET_PARAMETERS } from './limits.ts'
import {
  bucket, choice, cometFlag, count, flag, foreign, header, key, names, path, rate, server, text,
  trackingUri, url, type Setting,
} from './kinds.ts'

const cometSwitch = (name: string, what: string): Setting<boolean> =>
  cometFlag({ env: [`COMET_AUTO_LOG_${name}`], initial: true, help: `send Comet ${what}` })

/** What backends get, too. */
const OF_COMET = {
  cometApiKey: key({ env: ['COMET_API_KEY'], initial: null, help: 'Comet API key' }),
  cometUrl: url({
    env: ['RANKZERO_COMET_URL', 'COMET_URL_OVERRIDE'], initial: null,
    shown: 'the server encoded in COMET_API_KEY, else https://www.comet.com',
    help: 'Comet server URL, with or without `/clientlib/`',
  }),
  workspace: text({
    flag: '--workspace <W>', env: ['RANKZERO_WORKSPACE', 'COMET_WORKSPACE'], initial: null, handOn: ['flag'],
    shown: 'the default workspace of the API key', help: 'set the Comet workspace',
  }),
  offline: flag({
    flag: '--offline', env: ['RANKZERO_OFFLINE'], initial: false, handOn: ['flag'],
    help: 'write a Comet offline archive instead of contacting the server; '
      + 'upload it with rankzero sync or comet upload',
  }),
  cometStartOnline: cometFlag({
    env: ['COMET_START_ONLINE'], initial: true,
    help: 'as in the Comet SDK, `no` selects offline mode unless `offline` is set',
  }),
  cometGitMetadata: cometSwitch('GIT_METADATA', 'the commit, branch and remote'),
  cometEnvDetails: cometSwitch('ENV_DETAILS', 'the installed packages, host details and system metrics'),
  cometEnvHost: cometSwitch('ENV_HOST', 'host names, the command line, and the OS and Python versions'),
  cometEnvGpu: cometSwitch('ENV_GPU', 'GPU metrics'),
  cometEnvCpu: cometSwitch('ENV_CPU', 'CPU and memory metrics'),
  cometEnvNetwork: cometSwitch('ENV_NETWORK', 'network metrics'),
  cometEnvDisk: cometSwitch('ENV_DISK', 'disk metrics'),
  cometHeaderName: header({
    env: ['COMET_ALLOW_HEADER_NAME'], initial: null,
    help: 'name of an extra HTTP header required by a gateway in front of the Comet server',
  }),
  cometHeaderValue: key({
    env: ['COMET_ALLOW_HEADER_VALUE'], initial: null, optional: true,
    help: 'value of the header named by `cometHeaderName`',
  }),
  cometCalls: rate({
    env: ['RANKZERO_COMET_CALLS'], initial: COMET_CALLS,
    help: 'rate limit for Comet requests, across the whole job',
  }),
  cometMetrics: rate({
    env: ['RANKZERO_COMET_METRICS'], initial: COMET_METRICS,
    help: 'rate limit for metric values, across the whole job',
  }),
  cometParameters: rate({
    env: ['RANKZERO_COMET_PARAMETERS'], initial: COMET_PARAMETERS,
    help: 'rate limit for hyperparameters, across the whole job',
  }),
  cometOutput: rate({
    env: ['RANKZERO_COMET_OUTPUT'], initial: COMET_OUTPUT,
    help: 'rate limit for console lines, across the whole job',
  }),
  cometOther: rate({
    env: ['RANKZERO_COMET_OTHER'], initial: COMET_OTHER,
    help: 'rate limit for all other data, across the whole job',
  }),
  cometPoints: count({
    env: ['RANKZERO_COMET_POINTS'], initial: COMET_SERIES_POINTS,
    help: 'point limit for each Comet series; longer series are progressively downsampled',
  }),
}

const OF_MLFLOW = {
  mlflowUrl: trackingUri({
    env: ['RANKZERO_MLFLOW_URL', 'MLFLOW_TRACKING_URI'], initial: null,
    help: 'MLflow tracking server, such as http://HOST:5000, databricks://PROFILE, an ARN or azureml://…',
    more: '`MLFLOW_TRACKING_URI` is used only if it names a server. '
      + 'Either variable may include `user:password@`',
    fromVariable: (uri) => uri.replace(/^(\s*https?:\/\/)[^/?#]*@/i, '$1'),
  }),
  mlflowToken: key({
    env: ['MLFLOW_TRACKING_TOKEN'], initial: null, optional: true, help: 'MLflow bearer token',
  }),
  mlflowUser: text({ env: ['MLFLOW_TRACKING_USERNAME'], initial: null, help: 'MLflow user name' }),
  mlflowPassword: key({
    env: ['MLFLOW_TRACKING_PASSWORD'], initial: null, optional: true, help: 'MLflow password',
  }),
  mlflowWorkspace: text({
    env: ['MLFLOW_WORKSPACE'], initial: null, shown: "the server's default", help: 'MLflow workspace',
  }),
  mlflowExperimentId: text({
    env: ['MLFLOW_EXPERIMENT_ID'], initial: null,
    help: 'ID of the MLflow experiment for runs that have no project set',
  }),
  mlflowServerCert: path({
    env: ['MLFLOW_TRACKING_SERVER_CERT_PATH'], initial: null,
    help: 'CA certificates to trust for the MLflow server, as a PEM file or a directory',
  }),
  mlflowClientCert: path({
    env: ['MLFLOW_TRACKING_CLIENT_CERT_PATH'], initial: null,
    help: 'PEM file with a client certificate and its private key, for the MLflow server',
  }),
  mlflowInsecureTls: flag({
    env: ['MLFLOW_TRACKING_INSECURE_TLS'], initial: false,
    help: "do not verify the MLflow server's certificate",
  }),
  mlflowAuth: text({
    env: ['MLFLOW_TRACKING_AUTH'], initial: null, help: 'authentication plug-in of the MLflow client',
  }),
  mlflowAwsSigv4: flag({
    env: ['MLFLOW_TRACKING_AWS_SIGV4'], initial: false, help: 'sign MLflow requests with AWS SigV4',
  }),
  mlflowPython: text({
    env: ['RANKZERO_MLFLOW_PYTHON'], initial: null, shown: "the job's Python",
    help: 'Python that has the MLflow client, for managed services and artifact roots in object stores',
  }),
  databricksHost: text({
    env: ['DATABRICKS_HOST'], initial: null,
    help: 'Databricks workspace, used if no other setting names an MLflow server',
  }),
  databricksToken: key({
    env: ['DATABRICKS_TOKEN'], initial: null, optional: true, shared: true,
    help: 'Databricks access token',
  }),
}

const OF_WANDB = {
  wandbDir: path({
    env: ['RANKZERO_WANDB_DIR'], initial: null, shown: 'the run directory',
    help: 'parent of the `wandb` directory, in which the wandb backend writes one W&B run directory per run',
  }),
  wandbApiKey: key({
    env: ['WANDB_API_KEY'], initial: null, optional: true, shared: true,
    help: 'W&B API key used for uploads',
  }),
  wandbEntity: text({
    env: ['WANDB_ENTITY'], initial: null, shown: 'the default entity of the API key',
    help: 'W&B user or team that owns the project',
  }),
  wandbProject: text({
    env: ['WANDB_PROJECT'], initial: null, shown: 'uncategorized',
    help: 'W&B project for runs that have no project set',
  }),
  wandbRecreate: flag({
    env: ['RANKZERO_WANDB_RECREATE'], initial: false,
    help: 'send a run that was deleted in W&B again, under a new ID',
  }),
  wandbUpload: choice('live', 'end')({
    env: ['RANKZERO_WANDB_UPLOAD'], initial: 'live',
    help: 'send a new run to W&B while it trains (live), or with `wandb sync` when it ends (end)',
  }),
  wandbUrl: server({
    env: ['WANDB_BASE_URL'], initial: null, shown: 'https://api.wandb.ai', help: 'W&B server URL',
  }),
}

/** An OTLP exporter option: the general setting, and one each for metrics and logs that replaces it. */
function perSignal<Name extends string, S>(
  name: Name, help: string, make: (entry: { env: string[]; initial: null; help: string }) => S,
): Record<`otlp${'' | 'Metrics' | 'Logs'}${Name}`, S> {
  return Object.fromEntries(['', 'Metrics', 'Logs'].map((signal) => {
    const variable = `${signal}${name}`.replace(/[A-Z]/g, '_$&').toUpperCase()
    const own = signal === '' ? help : `replaces \`otlp${name}\` for ${signal.toLowerCase()}`
    const env = [`OTEL_EXPORTER_OTLP${variable}`]
    return [`otlp${signal}${name}`, make({ env, initial: null, help: own })]
  })) as ReturnType<typeof perSignal<Name, S>>
}

/** Those of OpenTelemetry are for all programs: one that we cannot use stops no run. */
const OF_OTLP = {
  otlpUrl: foreign({
    env: ['RANKZERO_OTLP_URL'], initial: null, help: 'OpenTelemetry collector URL, such as http://HOST:4318',
    more: 'Overrides all `OTEL_*` endpoint variables',
  }),
  otlpEndpoint: foreign({
    env: ['OTEL_EXPORTER_OTLP_ENDPOINT'], initial: null,
    help: 'collector base URL, used if `otlpUrl` is not set',
  }),
  otlpMetricsEndpoint: foreign({
    env: ['OTEL_EXPORTER_OTLP_METRICS_ENDPOINT'], initial: null, help: 'full URL for metrics',
  }),
  otlpLogsEndpoint: foreign({
    env: ['OTEL_EXPORTER_OTLP_LOGS_ENDPOINT'], initial: null, help: 'full URL for logs',
  }),
  ...perSignal('Headers', 'request headers such as `api-key=…`, comma-separated and percent-encoded',
    (entry) => key({ ...entry, optional: true, shared: true })),
  ...perSignal('Protocol', '`http/protobuf` (the default) or `http/json`', foreign<null>),
  ...perSignal('Compression', '`gzip` (the default) or `none`', foreign<null>),
  ...perSignal('Timeout', 'timeout of one request in milliseconds', foreign<null>),
  ...perSignal('Certificate', 'PEM file with additional CAs to trust for the collector', path<null>),
  ...perSignal('ClientCertificate', 'PEM file with the client certificate for mTLS', path<null>),
  ...perSignal('ClientKey', 'PEM file with the private key of the client certificate', path<null>),
  otlpTemporality: foreign({
    env: ['OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE'], initial: null, shown: 'cumulative',
    help: 'temporality of histograms: `cumulative`, or `delta` (also selected by `lowmemory`)',
  }),
  otlpService: foreign({
    env: ['OTEL_SERVICE_NAME'], initial: null, shown: 'rankzero', help: '`service.name` attribute of the run',
  }),
  otlpResource: foreign({
    env: ['OTEL_RESOURCE_ATTRIBUTES'], initial: null,
    help: 'resource attributes as `key=value` pairs, comma-separated and percent-encoded',
  }),
}

const OF_KAFKA = {
  kafkaBrokers: names({
    env: ['RANKZERO_KAFKA_BROKERS', 'KAFKA_BOOTSTRAP_SERVERS'], initial: null,
    help: 'brokers for the kafka backend and `rankzero relay`, as HOST:9092',
  }),
  kafkaTopic: text({
    env: ['RANKZERO_KAFKA_TOPIC'], initial: 'rankzero',
    help: 'topic for the kafka backend and `rankzero relay`',
  }),
  kafkaParts: count({
    env: ['RANKZERO_KAFKA_PARTS'], initial: 1,
    help: 'number of partitions to split a run across, by metric, so that several relays can share the load',
  }),
  kafkaTls: flag({ env: ['RANKZERO_KAFKA_TLS'], initial: false, help: 'connect to the brokers over TLS' }),
  kafkaUser: text({
    env: ['RANKZERO_KAFKA_USER'], initial: null, help: 'SASL user name',
  }),
  kafkaMechanism: choice('plain', 'scram-sha-256', 'scram-sha-512', 'oauthbearer')({
    env: ['RANKZERO_KAFKA_MECHANISM'], initial: 'plain',
    help: 'SASL mechanism; a token without a user name selects oauthbearer',
  }),
  kafkaPassword: key({
    env: ['RANKZERO_KAFKA_PASSWORD'], initial: null, optional: true, help: 'SASL password',
  }),
  kafkaToken: key({
    env: ['RANKZERO_KAFKA_TOKEN'], initial: null, optional: true,
    help: 'SASL OAUTHBEARER token; a file or command is read again for each login',
  }),
  kafkaOauthExtensions: names({
    env: ['RANKZERO_KAFKA_OAUTH_EXTENSIONS'], initial: null,
    help: 'SASL OAUTHBEARER extensions, as NAME=VALUE',
  }),
  kafkaClientCert: path({
    env: ['RANKZERO_KAFKA_CLIENT_CERT'], initial: null,
    help: 'PEM client certificate for mutual TLS; turns TLS on',
  }),
  kafkaClientKey: path({
    env: ['RANKZERO_KAFKA_CLIENT_KEY'], initial: null, shown: 'in the certificate file',
    help: 'unencrypted PEM private key of the client certificate',
  }),
}

const OF_S3 = {
  s3Url: bucket({
    env: ['RANKZERO_S3_URL'], initial: null,
    help: 'bucket and prefix for the s3 backend and `rankzero artifacts push`',
    more: 'Credentials, region and endpoint come from the AWS CLI variables and configuration files',
  }),
}

/** By the names that `--help` and the page of settings have for them. */
export const TRACKERS = {
  'Comet': OF_COMET, 'MLflow': OF_MLFLOW, 'W&B': OF_WANDB, 'OpenTelemetry': OF_OTLP, 'Kafka': OF_KAFKA,
  'S3': OF_S3,
}

export const OF_TRACKERS = { ...OF_COMET, ...OF_MLFLOW, ...OF_WANDB, ...OF_OTLP, ...OF_KAFKA, ...OF_S3 }
