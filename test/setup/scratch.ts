/** each-file.ts removes these after each test. */
export const scratchDirectories: string[] = []
