/** The rules of the wandb package for names. `wandb sync` would break on them only after training. Pure. */
import {
  WANDB_ALERT_CHARS_MAX,
  WANDB_GROUP_CHARS_MAX,
  WANDB_JOB_TYPE_CHARS_MAX,
  WANDB_PROJECT_CHARS_MAX,
  WANDB_TAG_CHARS_MAX,
} from './limits.ts'

const FORBIDDEN = /[/\\#?%:]/g

/** Python counts code points. */
const cut = (text: string, max: number): string => Array.from(text).slice(0, max).join('')

export const validProject = (name: string): string =>
  cut(name.replace(FORBIDDEN, '-'), WANDB_PROJECT_CHARS_MAX)

export const validTag = (tag: string): string => cut(tag, WANDB_TAG_CHARS_MAX)

export const validGroup = (group: string): string => cut(group, WANDB_GROUP_CHARS_MAX)

export const validJobType = (type: string): string => cut(type, WANDB_JOB_TYPE_CHARS_MAX)

export const validAlertTitle = (title: string): string => cut(title, WANDB_ALERT_CHARS_MAX)

/** An entity is one segment of a run's path, like a project. It must exist, so it cannot be renamed. */
export const isValidEntity = (name: string): boolean => name.search(FORBIDDEN) < 0

/** Which names W&B gets in another form; '' if none. */
export function renamingText(project: string, tags: readonly string[], group = '', jobType = ''): string {
  const long = tags.find((tag) => validTag(tag) !== tag)
  const texts = []
  if (validProject(project) !== project) {
    texts.push(
      `project '${project}' is uploaded as '${validProject(project)}', because W&B allows at most ` +
        `${WANDB_PROJECT_CHARS_MAX} characters and none of / \\ # ? % :`,
    )
  }
  if (long !== undefined) {
    texts.push(`tags such as '${validTag(long)}…' are cut to W&B's ${WANDB_TAG_CHARS_MAX} characters`)
  }
  if (validGroup(group) !== group) texts.push(`the group is cut to W&B's ${WANDB_GROUP_CHARS_MAX} characters`)
  if (validJobType(jobType) !== jobType) {
    texts.push(`the job type is cut to W&B's ${WANDB_JOB_TYPE_CHARS_MAX} characters`)
  }
  return texts.join('; ')
}
