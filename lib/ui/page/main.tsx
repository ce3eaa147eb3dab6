import { render } from 'preact'
import { App } from './app.tsx'
import { begin } from './run-feed.ts'

begin()
render(<App />, document.body)
