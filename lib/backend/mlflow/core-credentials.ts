/** Parses ~/.mlflow/credentials as Python's configparser does for MLflow's client. Pure. */

export interface StoredLogin {
  user: string
  password: string
}

/** Quotes and `#` are part of a value, and `%%` stands for `%`. A missing value is empty. */
export function storedLoginOf(text: string): StoredLogin {
  const values = new Map<string, string>()
  let section = ''
  for (const line of text.split(/\r\n|[\r\n]/).map((each) => each.trim())) {
    const header = /^\[(.+)\]/.exec(line)?.[1]
    const at = line.search(/[=:]/)
    if (header !== undefined) section = header
    else if (at > 0) values.set(`${section} ${line.slice(0, at).trim().toLowerCase()}`, line.slice(at + 1))
  }
  const valueOf = (name: string): string =>
    (values.get(`mlflow ${name}`) ?? values.get(`DEFAULT ${name}`) ?? '').trim().replaceAll('%%', '%')
  return { user: valueOf('mlflow_tracking_username'), password: valueOf('mlflow_tracking_password') }
}
