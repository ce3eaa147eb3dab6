/** Labels from the installed package, through a killed aggregator, a resume and an archive. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { Scripts, upTo } from '../frameworks/kit.ts'
import { kill, until } from '../scenario/harness.ts'
import type { StandIn } from './index.ts'
import { newServer, sendingTo, TAKE } from './oracle.ts'
import { received } from './received.ts'
import { upload } from './vendor.ts'

const SCRIPT = join(import.meta.dirname, 'two_ranks.py')
const FLAGS = [...TAKE, '--nproc', '2', '--key', 'k', '--resume', 'allow', '--exit-timeout', '120']

function newPlace(): Scripts {
  const place = new Scripts()
  onTestFinished(() => place.dispose())
  return place
}

/** comet_ml's step starts at 0 in each process. */
const pointsOfJob = (first: number): string[] =>
  [first, first + 1].flatMap((epoch, nth) => {
    const line = (series: string, batch: number, value: number, shown: number | null = epoch): string =>
      `${series} ${10 * nth + batch} ${shown} ${(100 * epoch + value).toPrecision(5)}`
    return [
      ...upTo(10).map((batch) => line('acc train', batch, batch + 0.5)),
      line('acc validate', 9, 9.5),
      // `backward()` precedes the call that sets the epoch.
      line('loss train', 0, 0, nth === 0 ? null : first),
      ...(nth === 1 ? [`process duration null 19 ${epoch} `] : []),
    ]
  })

const pointsAt = ({ desk }: StandIn): string[] =>
  desk.experiments().flatMap(({ key }) => received(desk, key).points)

it('gives Comet each point once, through kill -9 of the aggregator and a resume', async () => {
  const [place, server] = [newPlace(), await newServer()]
  const command = ['run', ...FLAGS, '--', place.python, SCRIPT]
  const env = { ...sendingTo(server), PYTHONDONTWRITEBYTECODE: '', RANKZERO_SEAL_AFTER: '600' }
  const job = place.start([...command, '0', 'go'], env)
  // A batch that the server has stored and not yet answered would rightly be sent again.
  await until('the first epoch, with only its open rows pending', 120_000, () => {
    const { books, backends } = place.picture() ?? {}
    return books?.admitted === 23 && books.merged >= 18 && backends?.[1]?.pending === books.open
  })
  expect(pointsAt(server)).toContain('loss train 0 null 0.0000')
  kill(await place.one('aggregator'), 'SIGKILL')
  writeFileSync(join(place.root, 'go'), '')
  expect(await job.ended).toMatchObject({ code: 0 })
  await place.supervised(FLAGS, [place.python, SCRIPT, '2'], sendingTo(server))
  expect(pointsAt(server)).toEqual([...pointsOfJob(0), ...pointsOfJob(2)].sort())
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
  expect(place.metrics()).toEqual(['epoch', 'train_acc', 'validate_acc'])

  const { key, assets, notes } = server.desk.experiments()[0]!
  expect(notes['graph']?.at(-1)).toMatchObject({ graph: expect.stringMatching(/^Sequential[^]*Tanh/) })
  expect(assets).toMatchObject([{ type: 'source_code', fileName: SCRIPT, uploads: 1 }])
  const code = Buffer.from(server.desk.asset(key, assets[0]!.assetId) ?? '', 'base64').toString()
  expect(code).toBe(readFileSync(SCRIPT, 'utf8').replace('passed-by-position-0123', '***'))
  expect(place.assets()).toEqual([])
})

it('completes an uploaded archive in each context, and sends nothing twice', async () => {
  const [place, server] = [newPlace(), await newServer()]
  await place.supervised([...FLAGS, '--offline'], [place.python, SCRIPT, '0'], sendingTo(server))
  const { archive = '' } = place.status().backends[1]!
  const uploaded = await upload({ url: server.url, dir: place.root }, archive)
  expect(uploaded.code, uploaded.stdout + uploaded.stderr).toBe(0)
  expect(pointsAt(server)).toEqual(pointsOfJob(0).sort())
  const [experiment] = server.world.experiments.values()
  const acc = experiment!.metrics.get('acc')!
  experiment!.metrics.set(
    'acc',
    acc.filter(({ context }) => context === 'train'),
  )
  experiment!.metrics.get('loss')!.pop()
  expect(await place.run(['sync', 'latest'], sendingTo(server))).toMatchObject({ code: 0 })
  expect(pointsAt(server)).toEqual(pointsOfJob(0).sort())
  expect(server.desk.experiments()[0]?.assets).toMatchObject([{ type: 'source_code', uploads: 1 }])
})

it.each([
  [[2], 2],
  [[1, 2], 1],
  [[0, 1, 2], 0],
])('with an experiment on ranks %j, sends the series of rank %i once', async (ranks, lowest) => {
  const [place, server] = [newPlace(), await newServer()]
  // The lowest rank begins when the others have ended their experiments.
  const script = `import comet_ml, os, time
rank, ranks = int(os.environ["RANK"]), ${JSON.stringify(ranks)}
if rank in ranks:
    while not all(os.path.exists("ended-%d" % one) for one in ranks if one > rank): time.sleep(0.05)
    experiment = comet_ml.Experiment()
    experiment.set_step(10 + rank)
    experiment.log_current_epoch(rank)
    experiment.end()
    open("ended-%d" % rank, "w").close()`
  writeFileSync(join(place.root, 'stages.py'), script)
  const command = [place.python, join(place.root, 'stages.py')]
  await place.supervised([...TAKE, '--nproc', '3'], command, sendingTo(server))
  expect(pointsAt(server).filter((point) => point.startsWith('curr_epoch'))).toEqual([
    `curr_epoch null null null ${lowest.toPrecision(5)}`,
  ])
  expect(server.desk.experiments()[0]?.assets).toMatchObject([{ type: 'source_code', uploads: 1 }])
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
})

it('says that the experiment was disabled, and does not blame PYTHONPATH', async () => {
  const place = newPlace()
  const script = 'import comet_ml; comet_ml.Experiment(disabled=True).log_metric("a", 1)'
  const { stderr } = await place.run(['run', '--take', 'comet', '--', place.python, '-c', script])
  expect(stderr).toContain('--take comet recorded nothing: the Comet experiment was disabled')
  expect(stderr).not.toContain('PYTHONPATH')
})
