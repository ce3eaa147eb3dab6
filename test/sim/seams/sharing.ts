/** lib/artifact/store/sharing.ts in the simulator, which has one user and no store. */
export const makeShared = (): void => {}
export const modesOf = (): object => ({ group: 0, directory: 0o700, file: 0o600, content: 0o600 })

function noStore(): never {
  throw new Error('the simulator has no store')
}

export { noStore as createFile, noStore as ensureFile, noStore as ensureStore, noStore as makeDirectories }
export { noStore as copyModeOf, noStore as setContentMode }
