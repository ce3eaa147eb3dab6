/** The files `~/.aws/config` and `~/.aws/credentials`, in the INI dialect of the AWS CLI. Pure. */

/**
 * The values of the sections with these names. An indented value below `s3 =` has a name such as
 * `s3.endpoint_url`. Null means that the file has no such section.
 */
export function sectionOf(text: string, ...names: string[]): Map<string, string> | null {
  let values: Map<string, string> | null = null
  let isInside = false
  let group: { name: string; indent: number } | null = null
  for (const line of text.split(/\r\n|[\r\n]/)) {
    const heading = /^\s*\[([^\]]*)\]/.exec(line)?.[1]
    if (heading !== undefined) {
      isInside = names.includes(heading.replace(/["']/g, '').trim().replace(/\s+/, ' '))
      if (isInside) values ??= new Map()
      group = null
    }
    const [, space = '', name, value = ''] = /^(\s*)(\w+)\s*[=:](.*)$/.exec(line) ?? []
    if (!isInside || name === undefined) continue
    if (group !== null && space.length <= group.indent) group = null
    if (value.trim() === '') group ??= { name, indent: space.length }
    else values?.set((group === null ? name : `${group.name}.${name}`).toLowerCase(), value.trim())
  }
  return values
}
