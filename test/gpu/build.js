/** Builds the CUDA simulator, for the tests and for bench/. */
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'

const FOLDER = join(import.meta.dirname, 'simulator')
export const SOURCES = readdirSync(FOLDER).map((name) => join(FOLDER, name))

/** @param {string} library The file to write. */
export function buildSimulator(library) {
  // With this soname, PyTorch's dlopen("libcuda.so.1") finds the preloaded library.
  const flags = ['-std=c++23', '-O1', '-w', '-shared', '-fPIC', '-pthread', '-Wl,-soname,libcuda.so.1']
  execFileSync('g++', [...flags, '-o', library, ...SOURCES.filter((file) => file.endsWith('.cpp'))])
}
