/** `node test/released/record.js COMMIT...`: see README.md. */
import { join } from 'node:path'
import { runnerImport } from 'vite'

await runnerImport(join(import.meta.dirname, 'recorder.ts'))
