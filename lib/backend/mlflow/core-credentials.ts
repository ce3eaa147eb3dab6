/** Parses ~/.mlflow/credentials as Python's configparser does for MLflow's client. Pure. */
import { optionOf, parseIni } from '../../config/core-configparser.ts'

export interface StoredLogin {
  user: string
  password: string
}

/** Quotes and `#` are part of a value, and `%%` stands for `%`. A missing value is empty. */
export function storedLoginOf(text: string): StoredLogin {
  const ini = parseIni(text)
  return {
    user: optionOf(ini, 'mlflow', 'mlflow_tracking_username'),
    password: optionOf(ini, 'mlflow', 'mlflow_tracking_password'),
  }
}
