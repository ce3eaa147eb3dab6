/** Settings of single trackers: of what their own tools read too, names and meaning are theirs. */
import { COMET_SERIES_POINTS } from '../base/limits.ts'
import { COMET_CALLS, COMET_METRICS, COMET_OTHER, COMET_OUTPUT, COMET_PARAMETERS } from './limits.ts'
import {
  bucket, choice, count, flag, foreign, header, key, names, path, rate, server, text, url,
} from './kinds.ts'

/** What backends get, too. */
const OF_COMET = {
  cometApiKey: key({ env: ['COMET_API_KEY'], initial: null, help: 'API key of backend comet' }),
  cometUrl: url({
    env: ['RANKZERO_COMET_URL', 'COMET_URL_OVERRIDE'], initial: null,
    shown: 'what COMET_API_KEY names, else https://www.comet.com',
    help: 'server of backend comet, with or without `/clientlib/`',
  }),
  workspace: text({
    flag: '--workspace <W>', env: ['RANKZERO_WORKSPACE', 'COMET_WORKSPACE'], initial: null, handOn: ['flag'],
    shown: 'the default one of the API key', help: 'Comet workspace of the project',
  }),
  tags: names({
    flag: '--tags <T,...>', env: ['RANKZERO_TAGS', 'COMET_START_EXPERIMENT_TAGS'], initial: [],
    handOn: ['flag', 'file'], help: 'tags of the experiment',
    more: 'Those of `init` and `run.tags` are added',
  }),
  rankSeries: choice('none', 'outliers', 'all')({
    flag: '--rank-series <which>', env: ['RANKZERO_RANK_SERIES'], initial: 'none', handOn: ['flag'],
    help: 'ranks with series of their own in trackers: none, outliers (lowest, highest, not finite) or all',
    more: 'Such a series is `<metric>/rank/<n>`; with all, TensorBoard has a run for each rank',
  }),
  offline: flag({
    flag: '--offline', env: ['RANKZERO_OFFLINE'], initial: false, handOn: ['flag'],
    help: 'call no Comet server: write an archive, which sync or comet upload delivers',
  }),
  cometStartOnline: flag({
    env: ['COMET_START_ONLINE'], initial: true,
    help: 'as the Comet SDK has it: no means offline, where `offline` says nothing',
  }),
  cometHeaderName: header({
    env: ['COMET_ALLOW_HEADER_NAME'], initial: null,
    help: 'header that a gateway before the Comet server wants, with cometHeaderValue',
  }),
  cometHeaderValue: key({
    env: ['COMET_ALLOW_HEADER_VALUE'], initial: null, optional: true,
    help: 'value of the header cometHeaderName',
  }),
  caBundle: path({
    env: ['RANKZERO_CA_BUNDLE', 'COMET_INCLUDE_CUSTOM_CA_BUNDLE'], initial: null,
    help: 'file or directory of CAs (PEM) that backends and lockServers trust too',
  }),
  cometCalls: rate({
    env: ['RANKZERO_COMET_CALLS'], initial: COMET_CALLS, help: 'calls of the whole job to Comet',
  }),
  cometMetrics: rate({
    env: ['RANKZERO_COMET_METRICS'], initial: COMET_METRICS, help: 'metric values of the whole job to Comet',
  }),
  cometParameters: rate({
    env: ['RANKZERO_COMET_PARAMETERS'], initial: COMET_PARAMETERS,
    help: 'parameters of the whole job to Comet',
  }),
  cometOutput: rate({
    env: ['RANKZERO_COMET_OUTPUT'], initial: COMET_OUTPUT, help: 'lines of output of the whole job to Comet',
  }),
  cometOther: rate({
    env: ['RANKZERO_COMET_OTHER'], initial: COMET_OTHER, help: 'everything else of the whole job to Comet',
  }),
  cometPoints: count({
    env: ['RANKZERO_COMET_POINTS'], initial: COMET_SERIES_POINTS,
    help: 'points of one series in Comet; what a metric has beyond is thinned more and more',
  }),
}

const OF_MLFLOW = {
  mlflowUrl: server({
    env: ['RANKZERO_MLFLOW_URL', 'MLFLOW_TRACKING_URI'], initial: null,
    help: 'server of backend mlflow, such as http://HOST:5000',
    more: 'MLFLOW_TRACKING_URI counts where it names a server. A variable may include `user:password@`',
    fromVariable: (uri) => uri.replace(/^(\s*https?:\/\/)[^/?#]*@/i, '$1'),
  }),
  mlflowToken: key({
    env: ['MLFLOW_TRACKING_TOKEN'], initial: null, optional: true, help: 'token of backend mlflow',
  }),
  mlflowUser: text({ env: ['MLFLOW_TRACKING_USERNAME'], initial: null, help: 'user of backend mlflow' }),
  mlflowPassword: key({
    env: ['MLFLOW_TRACKING_PASSWORD'], initial: null, optional: true, help: 'password of mlflowUser',
  }),
  databricksHost: text({
    env: ['DATABRICKS_HOST'], initial: null,
    help: 'workspace of Databricks, where nothing else says the server',
  }),
  databricksToken: key({
    env: ['DATABRICKS_TOKEN'], initial: null, optional: true, shared: true,
    help: 'token of a workspace of Databricks',
  }),
}

const OF_WANDB = {
  wandbDir: path({
    env: ['RANKZERO_WANDB_DIR'], initial: null, shown: 'the run directory',
    help: 'where backend wandb has its folder `wandb`, with a run directory of W&B per run',
  }),
  wandbApiKey: key({
    env: ['WANDB_API_KEY'], initial: null, optional: true, shared: true,
    help: 'API key that backend wandb uploads with',
  }),
  wandbEntity: text({
    env: ['WANDB_ENTITY'], initial: null, shown: 'the default one of the API key',
    help: 'user or team of W&B whose project it is',
  }),
  wandbProject: text({
    env: ['WANDB_PROJECT'], initial: null, shown: 'uncategorized',
    help: 'project of W&B for runs that nothing else gives a project',
  }),
  wandbUrl: server({
    env: ['WANDB_BASE_URL'], initial: null, shown: 'https://api.wandb.ai', help: 'server of backend wandb',
  }),
}

/** Those of OpenTelemetry are for all programs: one that we cannot use stops no run. */
const OF_OTLP = {
  otlpUrl: foreign({
    env: ['RANKZERO_OTLP_URL'], initial: null, help: 'OpenTelemetry collector, such as http://HOST:4318',
    more: 'It counts alone, whatever OpenTelemetry\'s own variables say of addresses',
  }),
  otlpEndpoint: foreign({
    env: ['OTEL_EXPORTER_OTLP_ENDPOINT'], initial: null, help: 'the same by OpenTelemetry\'s own name',
  }),
  otlpMetricsEndpoint: foreign({
    env: ['OTEL_EXPORTER_OTLP_METRICS_ENDPOINT'], initial: null, help: 'whole address for metrics',
  }),
  otlpLogsEndpoint: foreign({
    env: ['OTEL_EXPORTER_OTLP_LOGS_ENDPOINT'], initial: null, help: 'whole address for logs',
  }),
  otlpHeaders: key({
    env: ['OTEL_EXPORTER_OTLP_HEADERS'], initial: null, optional: true, shared: true,
    help: 'headers of each call, such as `api-key=…`, separated by commas, percent-encoded',
  }),
  otlpService: foreign({
    env: ['OTEL_SERVICE_NAME'], initial: null, shown: 'rankzero', help: '`service.name` of the run',
  }),
  otlpResource: foreign({
    env: ['OTEL_RESOURCE_ATTRIBUTES'], initial: null,
    help: 'attributes of the run, `key=value`, separated by commas, percent-encoded',
  }),
}

const OF_KAFKA = {
  kafkaBrokers: names({
    env: ['RANKZERO_KAFKA_BROKERS', 'KAFKA_BOOTSTRAP_SERVERS'], initial: null,
    help: 'brokers of backend kafka and of relay, as HOST:9092',
  }),
  kafkaTopic: text({
    env: ['RANKZERO_KAFKA_TOPIC'], initial: 'rankzero', help: 'topic of backend kafka and of relay',
  }),
  kafkaParts: count({
    env: ['RANKZERO_KAFKA_PARTS'], initial: 1,
    help: 'parts that a run is divided into by metric, each for a partition, so that several relays share it',
  }),
  kafkaTls: flag({ env: ['RANKZERO_KAFKA_TLS'], initial: false, help: 'reach the brokers by TLS' }),
  kafkaUser: text({
    env: ['RANKZERO_KAFKA_USER'], initial: null, help: 'user that logs in to the brokers (SASL)',
  }),
  kafkaMechanism: choice('plain', 'scram-sha-256', 'scram-sha-512')({
    env: ['RANKZERO_KAFKA_MECHANISM'], initial: 'plain', help: 'how kafkaUser logs in',
  }),
  kafkaPassword: key({
    env: ['RANKZERO_KAFKA_PASSWORD'], initial: null, optional: true, help: 'password of kafkaUser',
  }),
}

const OF_S3 = {
  s3Url: bucket({
    env: ['RANKZERO_S3_URL'], initial: null, help: 'bucket of backend s3 and of `rankzero artifacts push`',
    more: 'Credentials, region and server come from the variables and files of the AWS CLI',
  }),
}

/** By the names that `--help` and the page of settings have for them. */
export const TRACKERS = {
  'Comet': OF_COMET, 'MLflow': OF_MLFLOW, 'W&B': OF_WANDB, 'OpenTelemetry': OF_OTLP, 'Kafka': OF_KAFKA,
  'S3': OF_S3,
}

export const OF_TRACKERS = { ...OF_COMET, ...OF_MLFLOW, ...OF_WANDB, ...OF_OTLP, ...OF_KAFKA, ...OF_S3 }
