/**
 * Builds the addon after `npm install`, or by hand. It never fails an installation: it reports what is
 * missing, what still works, and the fix.
 */
import { spawnSync } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { tell } from './tell.js'

const here = import.meta.dirname

/** npm installs a clone of a git URL only to pack it: nobody runs what is compiled there. */
function isOnlyPacked() {
  const { _PACOTE_NO_PREPARE_: packing, npm_config_local_prefix: project } = process.env
  return Boolean(packing && project) && realpathSync(project) === realpathSync(dirname(here))
}

// The first of our scripts there, after the tools that build us have come.
if (isOnlyPacked()) tell('building from source, which a git URL needs: some seconds more')
else if (process.platform === 'win32') tell('on Windows, nothing is recorded or read. Install it in WSL')
else spawnSync(process.execPath, [join(here, 'build.js')], { stdio: 'inherit' })
