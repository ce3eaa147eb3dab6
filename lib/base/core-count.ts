/** Numbers in messages. Pure. */

/** `n` ≥ 0, whole. By Intl the first number of a process costs 20 ms. */
export const count = (n: number): string => String(n).replace(/\B(?=(\d{3})+$)/g, ',')
export const plural = (n: number, noun: string): string => `${count(n)} ${noun}${n === 1 ? '' : 's'}`
