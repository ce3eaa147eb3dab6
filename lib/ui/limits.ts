/** Limits, timeouts and defaults of lib/ui. */

/** First port of `rankzero ui`, and how many after it are tried when it is taken. */
export const [UI_PORT, UI_PORTS_TRIED] = [6006, 50] as const
/** Ledger entries and batch bytes replayed between two chart updates: more than a live run's tail. */
export const REPLAY_SLICE = { entries: 24_576, bytes: 16 * 2 ** 20 } as const
/** Metrics whose charts are filled during the replay of a run without derived files. */
export const PRELOADED_METRICS_MAX = 512
/**
 * Buckets of each such chart, and of all of them (some 70 MB). The page asks for 800. Many more would be
 * finer than the pyramid of a partly indexed run, and need its records of all metrics in memory.
 */
export const PRELOADED_BUCKETS = [1024, 409_600] as const
/** Buckets of the metric that maps steps to times. Times in between are interpolated. */
export const CLOCK_BUCKETS = 4096
/** A chart or heatmap is dropped after this long (ms) without a request. Live pages ask every 2 s. */
export const UI_VIEW_UNSEEN_MS = 30_000
/** Bytes of single ranks' records that are read at a time, for rank curves and heatmaps. */
export const WINDOW_BYTES = 4 * 2 ** 20
/** Metrics that one request may ask for: those on a screen are some dozen. */
export const SERIES_ASKED_MAX = 256
/** A long run is read in slices of this many ms, so that other requests are answered meanwhile … */
export const UI_SLICE_MS = 20
/** … and a request waits this long (ms) for it, then gets what is there. */
export const UI_READ_MS = 400
/**
 * Runs whose rows are kept. Of more, those go that nobody has looked at for so long (ms): a page that
 * compares them all asks for them every 2 s, and would have them read anew each time.
 */
export const [UI_RUNS_OPEN_MAX, UI_RUN_UNSEEN_MS] = [128, 30_000] as const
/** Lines of the console that are kept of one run (some 200 MB): the oldest are dropped. */
export const UI_LINES_MAX = 2_000_000
/** Lines that Logs reads from the end: at first, and after each request for earlier ones. Then all. */
export const UI_TAIL_LINES: readonly number[] = [5000, 50_000, 500_000]
/** Progress bars below the log. */
export const PROGRESS_BARS_SHOWN = 4
/** Steps of a histogram, and of a confusion matrix, that the page shows: of more, some are left out … */
export const COUNTS_STEPS_MAX = { histogram: 128, confusion: 32 } as const
/** … and more are where many ranks log many of them: of a run, the server keeps so many bytes of records. */
export const COUNTS_KEPT_BYTES_MAX = 100_000_000
/** Steps of each that stay in any case. */
export const COUNTS_STEPS_MIN = 8
/** Zoomed ranges of one run whose histograms and matrices the server keeps. */
export const COUNTS_ZOOMS_KEPT = 3
/** Bins of a histogram on the page: twice as many would be lines of one pixel. */
export const BINS_SHOWN_MAX = 64
/** Classes of a confusion matrix that fit on a screen: of more, those that are confused most. */
export const CLASSES_SHOWN_MAX = 24
/** Columns of a map of ranks. */
export const MAP_COLUMNS_MAX = 512
/** Points of a group's mean curve. On a time axis, runs share no x, so their union would be far larger. */
export const GROUP_POINTS_MAX = 2000
/** Characters and words of a metric search. They bound the work per name. */
export const [SEARCH_CHARS_MAX, SEARCH_WORDS_MAX] = [200, 8] as const
/** Metrics in a chart of several runs: one for each dash pattern that can be told apart. */
export const OVERLAY_METRICS_MAX = 6
/** Metrics of a combined chart that are drawn as lines of one run. More become a heatmap. */
export const COMBINED_LINES_MAX = 20
/** Heatmaps that a large section offers in one line. */
export const HEATMAPS_OFFERED_MAX = 3
/** Combined charts that a view keeps. Each can cost as much as a heatmap. */
export const PATTERNS_MAX = 12
/** Metrics and columns of a heatmap. The server keeps about 20 kB per metric while it is on screen. */
export const [HEATMAP_METRICS_MAX, HEATMAP_COLUMNS_MAX] = [5000, 128] as const
/** The smoothing factor applies once per this fraction of the visible x range: about a pixel. */
export const SMOOTHING_INTERVALS = 500
/** Importance needs two levels of two runs. A number with more levels is fitted in their order. */
export const [IMPORTANCE_RUNS_MIN, IMPORTANCE_LEVELS_MAX] = [4, 8] as const
/** With fewer runs, such a fit explains nearly any ranking. */
export const IMPORTANCE_ORDERED_RUNS_MIN = 6
/** Hyperparameters in parallel coordinates. More axes leave no room for labels in a window of 1000 px. */
export const SWEEP_AXES_MAX = 8
/** A map of more points is computed from a sample of this size (about 1 s), in this many columns at most. */
export const [MAP_POINTS_MAX, MAP_SAMPLED_COLUMNS] = [2_000_000, 256] as const
/** A saved page: buckets of all its charts (some MB), lines of each run's console, and runs. */
export const [SAVED_BUCKETS_MAX, SAVED_LINES_MAX, SAVED_RUNS_MAX] = [100_000, 2000, 100] as const
/** … and steps of all histograms and confusion matrices (0.1 kB each). */
export const SAVED_COUNTS_MAX = 3000
/** … and versions with a page of their own. Their manifests are read until they have listed so many files. */
export const [SAVED_VERSIONS_MAX, SAVED_FILES_READ_MAX] = [100, 200_000] as const
/** Rows on one page of a table of names, versions or files; and metrics that a table of versions shows. */
export const [ARTIFACT_ROWS_SHOWN, VERSION_METRICS_SHOWN] = [50, 4] as const
/** Declared metrics, and differing hyperparameters, that the run table shows by default: about a screen. */
export const TABLE_COLUMNS_AT_FIRST = 12
/** The same for other metrics and summary values, which matter less when choosing a run. */
export const TABLE_COLUMNS_FEW = 4
/** Entries per section of the column picker and the differences view. Runs can have thousands of metrics. */
export const TABLE_NAMES_SHOWN = 100
/** The newest runs of a table of versions that are asked for the goals of their metrics. */
export const VERSION_GOAL_RUNS = 4
/** Bytes of a version's file that are requested from a bucket at a time. */
export const DOWNLOAD_PIECE_BYTES = 8 * 2 ** 20
/** Versions whose list of files the server keeps. */
export const FILE_LISTS_KEPT_MAX = 3
/** A lineage graph goes so many steps in each direction, with so many nodes at each step. */
export const [LINEAGE_DEPTH_MAX, LINEAGE_WIDTH_MAX] = [4, 8] as const
/** Points of the chart of stored bytes: about one for each pixel. */
export const GROWTH_POINTS_MAX = 1000
/** Ended runs whose status stays in memory if it had to be computed from the ledger. */
export const ENDED_VIEWERS_MAX = 4

/** Bytes of runs in one answer of a paged list. A single run that is larger is sent alone. */
export const RUN_PAGE_BYTES_MAX = 900_000
/** Runs in a page of `api/run-page` unless `limit` says otherwise: a few screens of the table. */
export const RUN_PAGE_RUNS = 100
/** Up to this many latest values of all runs (1 MB), the browser gets all. Beyond, it gets columns. */
export const RUN_VALUES_SENT_MAX = 10_000
/** Undeclared metrics among those columns: the table's defaults, and some more targets of a sweep. */
export const RUN_COLUMNS_COMMON = 6
/** Metric names in one answer: what the Sweep page's list of targets can hold. */
export const METRIC_NAMES_SENT_MAX = 10_000
/**
 * From this many runs on, polling checks the files of ended runs only once in so many ms per run: every 20 s
 * for 10,000 runs. That keeps the checks at about 1% of a core.
 */
export const [RECHECK_RUNS_MIN, RECHECK_MS_PER_RUN] = [1000, 2] as const

/** Runs that the workspace shows by default: one for each colour of the palette. */
export const RUNS_VISIBLE_AT_FIRST = 10
/** Runs that the workspace draws at once. Each costs the server a reader and every chart a line. */
export const RUNS_VISIBLE_MAX = 200

/** One answer about media: runs side by side, sections, files, and slider positions (about one per pixel). */
export const [MEDIA_RUNS_SHOWN, MEDIA_SECTIONS_SHOWN, MEDIA_TILES_SHOWN, MEDIA_STEPS_LISTED] =
  [12, 20, 48, 1000] as const
/** Characters of a caption that the dashboard keeps: enough for a long prompt. */
export const CAPTION_CHARS_MAX = 4000
/** Bytes of a logged table that the browser reads and sorts without a noticeable pause. */
export const TABLE_BYTES_MAX = 8_000_000
/** Rows and columns of a logged table on one page, and characters of a cell. */
export const [TABLE_ROWS_SHOWN, TABLE_COLUMNS_SHOWN, TABLE_CELL_CHARS_MAX] = [10, 200, 4000] as const
/** Media in a saved report: MB by default (it still fits into an email), MB at most, and files. */
export const [SAVED_MEDIA_MB, SAVED_MEDIA_MB_MAX, SAVED_MEDIA_FILES_MAX] = [10, 200, 10_000] as const
/** Rows of one card of the overview; its search box finds the others. */
export const OVERVIEW_ROWS_SHOWN = 500
/** The largest request body (bytes): room for the longest notes, with every character escaped. */
export const UI_BODY_BYTES_MAX = 131_072
/** The stored layout of one runs directory: about 25,000 runs shown or hidden by hand. */
export const LAYOUT_BYTES_MAX = 1024 * 1024
/** All saved views of one runs directory (a typical one has 1 kB), and the characters of a view's name. */
export const [SAVED_VIEWS_BYTES_MAX, VIEW_NAME_CHARS_MAX] = [4 * 1024 * 1024, 100] as const
/** Records that give log lines their exact step (16 MB), and how many steps are read of more. */
export const [PROGRESS_RECORDS_MAX, PROGRESS_SAMPLES] = [1_000_000, 32] as const
/** The step panel: metrics that it compares, and lists; ranks that it lists at first; and log lines. */
export const [STEP_METRICS_MAX, STEP_METRICS_SHOWN, STEP_RANKS_SHOWN, STEP_LINES_SHOWN] =
  [512, 5, 8, 40] as const
/** In a long run, a list of up to this many steps gets exact axis values. Each costs a request. */
export const AXIS_EXACT_STEPS_MAX = 16
/** Exact values of one x axis that the server caches (some MB): the points of dozens of zooms. */
export const AXIS_VALUES_CACHED = 65_536
/** Exact values in a saved page of the metrics that no chart uses as its axis yet (about 1 MB). */
export const SAVED_AXIS_VALUES_MAX = 100_000
/** Steps that the panel of a table's row adds at a time. Each is a file of up to TABLE_BYTES_MAX. */
export const ROW_STEPS_SHOWN = 10
/** A download from a bucket holds up the server for at most this time (ms), and then goes on beside it. */
export const UI_DOWNLOAD_MS = 250
/** A request waits this long (ms) for a refresh, and this long for data that is not cached. */
export const [UI_REFRESH_MS, UI_FETCH_MS] = [3100, 10_000]
/** The text of one section. A link carries it. */
export const SECTION_TEXT_CHARS_MAX = 5000
/** What a logged plot draws. Beyond these, its table is shown. */
export const [PLOT_POINTS_MAX, PLOT_BARS_MAX, PLOT_CLASSES_MAX] = [200_000, 1000, 100]
