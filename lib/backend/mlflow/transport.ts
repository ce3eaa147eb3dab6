/** Chooses how REST calls reach the tracking server. All other code of this backend goes through here. */
import type { HttpClient } from '../../http/index.ts'
import { clientOf, type MlflowAccess } from './login.ts'

/** Makes authenticated calls below `server`. `call` never throws. */
export type Transport = Pick<HttpClient, 'server' | 'call' | 'close' | 'calls' | 'warning'>

export const transportOf = (server: string, access: MlflowAccess): Transport => clientOf(server, access)
