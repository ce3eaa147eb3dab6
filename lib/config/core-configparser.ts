/** Parses INI files as Python's configparser does for botocore, wandb and MLflow. Pure. */

export interface ParsedIni {
  /** Option names are lowercase. Each section includes the options of `[DEFAULT]`. */
  sections: Map<string, Map<string, string>>
  /** The first reason for which configparser would refuse the file, or null. It repeats no value. */
  problem: string | null
}

/** Quotes and comments after a value belong to it. Lines that are indented further continue it. */
export function parseIni(text: string): ParsedIni {
  const sections = new Map([['DEFAULT', new Map<string, string>()]])
  let problem: string | null = null
  let section: Map<string, string> | undefined
  let option: { name: string; indent: number } | null = null
  for (const [at, line] of text.split(/\r\n|[\r\n]/).entries()) {
    const content = line.trim()
    if (content === '' || /^[#;]/.test(content)) continue
    const indent = line.search(/\S/)
    const header = /^\[(.+)\]/.exec(content)?.[1]
    const delimiter = content.search(/[=:]/)
    if (option !== null && indent > option.indent) {
      section?.set(option.name, `${section.get(option.name)}\n${content}`)
    } else if (header !== undefined) {
      if (header !== 'DEFAULT' && sections.has(header)) problem ??= `line ${at + 1} repeats a section`
      section = sections.get(header) ?? new Map<string, string>()
      sections.set(header, section)
      option = null
    } else if (section !== undefined && delimiter > 0) {
      option = { name: content.slice(0, delimiter).trim().toLowerCase(), indent }
      if (section.has(option.name)) problem ??= `line ${at + 1} repeats a setting of its section`
      section.set(option.name, content.slice(delimiter + 1).trim())
    } else {
      problem ??= `line ${at + 1} is neither a [section] nor a setting within one`
    }
  }
  const defaults = sections.get('DEFAULT')!
  for (const [name, own] of sections) sections.set(name, new Map([...defaults, ...own]))
  return { sections, problem }
}

/** An option as `ConfigParser.get` returns it, where `%%` stands for `%`. It is empty if it is missing. */
export const optionOf = ({ sections }: ParsedIni, section: string, name: string): string =>
  ((sections.get(section) ?? sections.get('DEFAULT'))?.get(name) ?? '').trim().replaceAll('%%', '%')
