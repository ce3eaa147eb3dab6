/** A throwaway CA with certificates for 127.0.0.1 and for a client. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the paths of PEM files in `dir`. `clientPair` holds the client's certificate and its key. */
export function makeCertificates(dir: string) {
  const at = (name: string) => join(dir, name)
  const make = (name: string, ...more: string[]) => {
    const key = [
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-nodes',
      '-keyout',
      at(`${name}.key`),
    ]
    const subject = ['-days', '2', '-subj', `/CN=${name}`, '-out', at(`${name}.pem`)]
    execFileSync('openssl', ['req', '-x509', ...key, ...subject, ...more], { stdio: 'pipe' })
    return { cert: at(`${name}.pem`), key: at(`${name}.key`) }
  }
  const ca = make('ca', '-addext', 'keyUsage=keyCertSign')
  const signed = ['-CA', ca.cert, '-CAkey', ca.key, '-addext', 'basicConstraints=CA:FALSE']
  const server = make('server', ...signed, '-addext', 'subjectAltName=IP:127.0.0.1')
  const client = make('client', ...signed)
  writeFileSync(at('pair.pem'), readFileSync(client.cert, 'utf8') + readFileSync(client.key, 'utf8'))
  return { ca: ca.cert, server, client, clientPair: at('pair.pem') }
}
