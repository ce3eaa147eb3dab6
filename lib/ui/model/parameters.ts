/** A query parameter as a number; `otherwise` if it is missing or not one. */
export function numberOf(asked: URLSearchParams, name: string, otherwise: number): number {
  const text = asked.get(name)
  const number = text === null || text === '' ? NaN : Number(text)
  return Number.isNaN(number) ? otherwise : number
}
