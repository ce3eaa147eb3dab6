/** TLS settings of one connection: extra CAs, a client certificate, or no verification. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { createSecureContext, getCACertificates, type ConnectionOptions } from 'node:tls'
import { messageOf } from '../base/errors.ts'

export interface TlsFiles {
  /** PEM file, or directory of them, with CAs to trust in addition to the usual ones. */
  ca?: string | null
  /** PEM file with the client certificate, and with its private key unless `key` is set. */
  cert?: string | null
  /** PEM file with the unencrypted private key. */
  key?: string | null
  /** Accept any server certificate. */
  insecure?: boolean
}

/** Code of the errors about a client certificate. Like all `ERR_TLS_*` codes, it means "nothing was sent". */
const CLIENT_CERT = 'ERR_TLS_CLIENT_CERT'

/** Where Node, Python's `requests`, curl and OpenSSL look for CAs. */
const CA_VARIABLES = ['NODE_EXTRA_CA_CERTS', 'REQUESTS_CA_BUNDLE', 'CURL_CA_BUNDLE', 'SSL_CERT_FILE']

/** @param path A PEM file, or a directory of them. */
function certificatesIn(path: string): Buffer[] {
  try {
    const files = statSync(path).isDirectory() ? readdirSync(path).map((name) => join(path, name)) : [path]
    return files.filter((file) => statSync(file).isFile()).map((file) => readFileSync(file))
  } catch (error) {
    const message = `cannot read CA certificates from ${path}: ${messageOf(error)}`
    throw Object.assign(new Error(message), { code: 'ERR_TLS_CA_BUNDLE' })
  }
}

/**
 * Options for `tls.connect`. Reads the files on every call, so that a renewed certificate is picked up.
 * @param caBundle The run's own CA setting, which is trusted together with `files.ca`.
 * @throws An error that names the file that cannot be used.
 */
export function tlsOf(
  files: TlsFiles,
  caBundle: string | null = null,
  env: NodeJS.ProcessEnv = process.env,
): ConnectionOptions {
  const { ca, cert, key, insecure } = files
  const verify = insecure === true ? { rejectUnauthorized: false } : {}
  const paths = [caBundle, ca].filter((path): path is string => Boolean(path))
  if (key && !cert) {
    throw Object.assign(new Error(`the client key ${key} has no client certificate`), { code: CLIENT_CERT })
  }
  // These are set for other programs, so a stale one must not stop a delivery that needs none.
  const shared = CA_VARIABLES.flatMap((name) => env[name] ?? []).filter((path) => existsSync(path))
  const own = [...new Set([...paths, ...shared])].flatMap(certificatesIn)
  const trust = { ca: [...new Set([...getCACertificates(), ...getCACertificates('system')]), ...own] }
  if (!cert) return { ...verify, secureContext: createSecureContext(trust) }
  try {
    const identity = { cert: readFileSync(cert), key: readFileSync(key || cert) }
    return { ...verify, secureContext: createSecureContext({ ...trust, ...identity }) }
  } catch (error) {
    const where = key ? `${cert} with the key ${key}` : cert
    const message =
      `cannot use the client certificate ${where}: ${messageOf(error)}; ` +
      'it needs a certificate and its unencrypted private key, both in PEM format'
    throw Object.assign(new Error(message), { code: CLIENT_CERT })
  }
}
