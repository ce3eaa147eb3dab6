/** The XML of S3 calls. The elements that we read have no attributes, and none contains itself. Pure. */
const ENTITIES: Record<string, string> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** The XML inside each element of this name. */
export const elementsOf = (xml: string, name: string): string[] =>
  xml.split(`<${name}>`).slice(1).map((rest) => rest.split(`</${name}>`, 1)[0]!)

/** The text of the first element of this name, or '' if there is none. */
export function textOf(xml: string, name: string): string {
  const [text = ''] = elementsOf(xml, name)
  return text.replace(/&(?:(amp|lt|gt|quot|apos)|#(\d{1,6}|x[\da-fA-F]{1,5}));/g,
    (_, entity?: string, code?: string) => ENTITIES[entity ?? ''] ?? String.fromCodePoint(Number(`0${code}`)))
}

export const element = (name: string, text: string | number): string =>
  `<${name}>${String(text).replace(/[&<>\r\n]/g, (mark) => `&#${mark.charCodeAt(0)};`)}</${name}>`
