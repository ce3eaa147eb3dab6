import type { JSX } from 'preact'
import { filterError, go, view } from './store.ts'

/** The box for a typed run filter, with its error below it. */
export function RunFilter(): JSX.Element {
  const error = filterError.value
  return (
    <div class="run-filter">
      <input
        type="search"
        aria-label="Filter runs"
        placeholder="Filter: lr=3e-3 tag:base"
        spellcheck={false}
        aria-invalid={error !== ''}
        aria-describedby="run-filter-error"
        value={view.value.runFilter}
        onInput={(event) => go({ runFilter: event.currentTarget.value })}
      />
      <p id="run-filter-error" class="field-error" role="status">
        {error}
      </p>
    </div>
  )
}
