/*
 * The usual call of run.log() in Python: a dict of plain numbers, also nested, with known names.
 * Every other call goes unchanged to WorkerRun._log, the pure twin, which writes the same bytes.
 *
 * The numbers that both twins change are fields of the base classes below, so there is one copy of each.
 * No lock is taken: write_record() holds the GIL and runs no Python code, so no thread, signal handler or
 * finalizer can interrupt it. While Python code is inside a call, `_busy` keeps this writer out.
 */
#include <math.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

#include "../rankzero.h"
#include "abi.h"

/* Raise it here and in native.py when the record, or any attribute that is named in this file, changes. */
#define INTERFACE 4
#define STEP_MAX ((1LL << 53) - 1)
#define NO_STEP (-1)
/* As in shapes.py. A call with this many names goes to Python, which has its values packed by pack(). */
#define WIDE_NAMES 4096
/* As in values.py. */
#define DEPTH_MAX 16

/* The format is in docs/contributing/journal.md. Cells are indexes of doubles in the journal's header. */
enum { KIND_VALUES = 2, FLAG_WEIGHT = 1, FLAG_MARK = 2, CELL_EVEN = 16, CELL_ODD = 18, CELL_HEAD = 23 };
typedef struct { uint32_t commit, size; uint64_t mark; uint32_t layout, count; double step, time; } Head;
#define COMMIT_BYTES sizeof(uint32_t)
/* As in marks.py. */
enum { COUNTED = 1, PINNED = 2, PLACEMENTS = 8 };

/* The base classes; _journal/native.py describes their fields. */
enum { SEQ, POINTS, AT, END, LAP, CURSOR_FIELDS };
typedef struct { PyObject head; long long first, last; } Span;
typedef struct { PyObject head; long long cursor[CURSOR_FIELDS]; uint32_t seed; } Journal;
typedef struct {
  PyObject head;
  long long step, named_step, marked_step;
  bool busy, exclusive, is_marking;
} Run;

/* The arguments of log(). A weight of 0 means that none was given. A CountedStep is not a named step. */
typedef struct { PyObject *values; long long step; double weight; bool is_named; } Call;

/* What was looked up for the last call. Any call of the Python code ends its validity. */
typedef struct {
  Run *run;
  PyObject *names, *journal, *layout, *spans;
  uint8_t *memory;
  Py_ssize_t memory_bytes, count;
  uint32_t layout_id;
} Cache;

static Cache cache;
static struct { PyObject *step, *weight, *log, *known, *nested, *journal, *u8, *best, *layout, *spans, *id,
                         *last, *slash; } name;

/* The flag of forks.py. It is zero in a forked child until Python has detached the parent's journal. */
static volatile char *unforked = (char[]){0};

/* ticks.current and CountedStep, once marks.py has shared them. */
static const long long *tick = (long long[]){0};
static PyTypeObject *counted_step;

static void release(Cache old) {
  Py_DecRef(old.names);
  Py_DecRef(old.journal);
  Py_DecRef(old.layout);
  Py_DecRef(old.spans);
}

static void replace_cache(Cache fresh) {
  Cache old = cache;
  cache = fresh;
  release(old);
}

/* --- arguments. Subclasses of int and float may have code of their own, so they are left to Python. */

static inline bool read_digits(PyObject *integer, long long *out) {
  int overflow;
  *out = PyLong_AsLongLongAndOverflow(integer, &overflow);
  return !overflow && -STEP_MAX <= *out && *out <= STEP_MAX;
}

static bool read_int(PyObject *object, long long *out) {
  return (Py_TYPE(object) == &PyLong_Type || Py_TYPE(object) == &PyBool_Type) && read_digits(object, out);
}

static inline bool read_number(PyObject *object, double *out) {
  long long whole;
  if (Py_TYPE(object) == &PyFloat_Type) *out = PyFloat_AsDouble(object);
  else if (read_int(object, &whole)) *out = (double)whole;
  else return false;
  return true;
}

static bool read_call(PyObject *const *args, Py_ssize_t count, PyObject *keywords, Call *call) {
  if (count < 1 || count > 3 || Py_TYPE(args[0]) != &PyDict_Type) return false;
  if (PyDict_Size(args[0]) >= WIDE_NAMES) return false;
  PyObject *step = count > 1 ? args[1] : Py_None, *weight = count > 2 ? args[2] : Py_None;
  for (Py_ssize_t i = keywords ? PyTuple_Size(keywords) : 0; i-- > 0;) {
    PyObject *keyword = PyTuple_GetItem(keywords, i), *value = args[count + i];
    if (keyword == name.step && count < 2) step = value;
    else if (keyword == name.weight && count < 3) weight = value;
    else return false;
  }
  *call = (Call){args[0], NO_STEP, 0, false};
  if (step != Py_None) {
    call->is_named = Py_TYPE(step) != counted_step;
    bool is_int = call->is_named ? read_int(step, &call->step) : read_digits(step, &call->step);
    if (!is_int || call->step < 0) return false;
  }
  return weight == Py_None || (read_number(weight, &call->weight) && call->weight > 0 &&
                               isfinite(call->weight));
}

/* --- steps, as next_step() and take() of steps.py */

static Span *span_at(Py_ssize_t i) { return (Span *)PyList_GetItem(cache.spans, i); }
static bool is_taken(const Span *span, long long step) { return span->first <= step && step <= span->last; }

static long long next_step(long long current) {
  Py_ssize_t count = PyList_Size(cache.spans);
  long long step = current < 0 ? 0 : current, last = -1;
  for (Py_ssize_t i = 0; i < count; i++) {
    Span *span = span_at(i);
    if (is_taken(span, step)) step = span->last + 1;
    if (span->last > last) last = span->last;
  }
  for (Py_ssize_t i = 0; i < count; i++) {
    if (is_taken(span_at(i), step)) step = last + 1;
  }
  return step < STEP_MAX ? step : STEP_MAX;
}

static void take_step(long long step) {
  for (Py_ssize_t i = PyList_Size(cache.spans); i-- > 0;) {
    Span *span = span_at(i);
    if (step < span->first || span->last < span->first) span->first = step;
    if (step > span->last) span->last = step;
  }
}

/* As mark_values() of marks.py. */
static double mark_values(Run *run) {
  run->marked_step = run->step;
  return (double)(PLACEMENTS * *tick + (run->step == run->named_step ? PINNED : COUNTED));
}

/* --- records, as Journal.put() */

static double now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return (double)(now.tv_sec * 1000LL + now.tv_nsec / 1000000);
}

static void store_cell(int cell, double value) {
  __atomic_store((double *)cache.memory + cell, &value, __ATOMIC_RELEASE);
}

/* `covered` is the record without its commit word. The order of the stores makes a kill safe anywhere. */
static void append(Journal *journal, const char *covered, uint32_t size) {
  long long *cursor = journal->cursor;
  uint8_t *place = cache.memory + cursor[AT];
  uint32_t crc = rz_crc32(journal->seed, (const uint8_t *)covered, size - COMMIT_BYTES);
  memcpy(place + COMMIT_BYTES, covered, size - COMMIT_BYTES);
  __atomic_store_n((uint32_t *)place, crc ? crc : 1, __ATOMIC_RELEASE);
  cursor[SEQ] += 1;
  cursor[POINTS] += cache.count;
  cursor[AT] += size;
  int pair = cursor[SEQ] & 1 ? CELL_ODD : CELL_EVEN;
  store_cell(pair + 1, cursor[POINTS]);
  store_cell(pair, cursor[SEQ]);
  store_cell(CELL_HEAD, cursor[LAP] + cursor[AT]);
}

static inline bool is_same_name(PyObject *key, PyObject *known) {
  return key == known || (Py_TYPE(key) == &PyUnicode_Type && PyUnicode_Compare(key, known) == 0);
}

/* False when a value is no plain number, or when the keys are not `names`. Both have `count` items. */
static bool pack_values(PyObject *values, PyObject *names, Py_ssize_t count, char *out) {
  PyObject *key, *value;
  double number;
  for (Py_ssize_t i = 0, at = 0; i < count && PyDict_Next(values, &at, &key, &value); i++) {
    if (!is_same_name(key, PyTuple_GetItem(names, i)) || !read_number(value, &number)) return false;
    memcpy(out + i * sizeof number, &number, sizeof number);
  }
  return true;
}

/* Writes the call if the cache fits it and the ring has room. Otherwise it changes nothing. */
static bool write_record(Run *run, const Call *call) {
  if (!*unforked || cache.run != run || PyDict_Size(call->values) != cache.count) return false;
  Journal *journal = (Journal *)cache.journal;
  bool is_weighted = call->weight > 0, is_marked = run->is_marking && !call->is_named;
  uint64_t flags = (is_weighted ? FLAG_WEIGHT : 0) | (is_marked ? FLAG_MARK : 0);
  uint32_t values_at = sizeof(Head) + 8 * (is_weighted + is_marked), size = values_at + 8 * cache.count;
  long long stop = journal->cursor[AT] + size;
  if (stop > journal->cursor[END] || stop > cache.memory_bytes) return false;
  /* Allocating bytes never starts the garbage collector. run.summary reads them from layout.last. */
  PyObject *record = PyBytes_FromStringAndSize(NULL, size - COMMIT_BYTES);
  if (!record) return false;
  char *covered = PyBytes_AsString(record);
  bool fits = pack_values(call->values, cache.names, cache.count, covered + values_at - COMMIT_BYTES) &&
              PyObject_SetAttr(cache.layout, name.last, record) == 0;
  if (fits) {
    run->step = call->step == NO_STEP ? next_step(run->step) : call->step;
    take_step(run->step);
    if (call->is_named) run->named_step = run->step;
    uint64_t mark = (journal->cursor[SEQ] + 1) | (uint64_t)KIND_VALUES << 48 | flags << 56;
    Head head = {0, size, mark, cache.layout_id, cache.count, run->step, now_ms()};
    memcpy(covered, (char *)&head + COMMIT_BYTES, sizeof head - COMMIT_BYTES);
    if (is_weighted) memcpy(covered + sizeof head - COMMIT_BYTES, &call->weight, 8);
    if (is_marked) memcpy(covered + values_at - 8 - COMMIT_BYTES, &(double){mark_values(run)}, 8);
    append(journal, covered, size);
  }
  Py_DecRef(record);
  return fits;
}

/* --- filling the cache. These functions may return false with an exception set. */

/* A borrowed reference to a plain attribute, which `owner` keeps alive. */
static PyObject *peek(void *owner, PyObject *attribute) {
  PyObject *value = PyObject_GetAttr(owner, attribute);
  Py_DecRef(value);
  return value;
}

static bool is_plain(PyObject *values) {
  PyObject *key, *value;
  double number;
  for (Py_ssize_t at = 0; PyDict_Next(values, &at, &key, &value);) {
    if (Py_TYPE(key) != &PyUnicode_Type || !read_number(value, &number)) return false;
  }
  return true;
}

/* No view is kept, because Python must be able to unmap the ring. Before it does, the cache is emptied. */
static bool find_ring(Cache *found) {
  if (!(found->journal = PyObject_GetAttr((PyObject *)found->run, name.journal))) return false;
  long long *cursor = ((Journal *)found->journal)->cursor;
  PyObject *memory = cursor[AT] < cursor[END] ? peek(found->journal, name.u8) : NULL;
  Py_buffer view;
  if (!memory || PyObject_GetBuffer(memory, &view, PyBUF_WRITABLE) < 0) return false;
  found->memory = view.buf;
  found->memory_bytes = view.len;
  PyBuffer_Release(&view);
  return true;
}

static bool find_layout(Cache *found) {
  Run *run = found->run;
  PyObject *known = PyObject_GetAttr((PyObject *)run, name.known), *nested, *id;
  PyObject *shape = known ? PyDict_GetItemWithError(known, found->names) : NULL;
  /* Python code can have run up to here, in a finalizer or in __eq__ of a known name. None runs after it. */
  bool usable = shape && !run->busy && !run->exclusive && peek(run, name.known) == known &&
                (nested = peek(run, name.nested)) && PyList_Size(nested) == 0 &&
                peek(shape, name.best) == Py_None &&
                (found->spans = PyObject_GetAttr(shape, name.spans)) &&
                (found->layout = PyObject_GetAttr(shape, name.layout)) && (id = peek(found->layout, name.id));
  if (usable) found->layout_id = PyLong_AsLongLong(id);
  found->count = PyTuple_Size(found->names);
  Py_DecRef(known);
  return usable;
}

static bool fill_cache(Run *run, PyObject *values) {
  if (PyErr_Occurred() || !is_plain(values)) return false;
  Cache found = {.run = run, .names = PySequence_Tuple(values)};
  bool usable = found.names && find_layout(&found) && find_ring(&found);
  if (usable) replace_cache(found);
  else release(found);
  return usable;
}

static bool write_call(Run *run, const Call *call) {
  return write_record(run, call) || (fill_cache(run, call->values) && write_record(run, call));
}

/* --- nested dicts, as _add_plain() of values.py. Strings never start the garbage collector. */

static bool add_plain(PyObject *values, PyObject *prefix, PyObject *flat, int depth) {
  PyObject *key, *value;
  bool fits = true;
  for (Py_ssize_t at = 0; fits && PyDict_Next(values, &at, &key, &value);) {
    if (Py_TYPE(key) != &PyUnicode_Type || PyUnicode_GetLength(key) == 0) return false;
    PyObject *joined = prefix ? PyUnicode_Concat(prefix, key) : (Py_IncRef(key), key);
    if (!joined) return false;
    if (Py_TYPE(value) == &PyDict_Type) {
      PyObject *inner = depth > 0 ? PyUnicode_Concat(joined, name.slash) : NULL;
      fits = inner && add_plain(value, inner, flat, depth - 1);
      Py_DecRef(inner);
    } else {
      double number;
      Py_ssize_t count = PyDict_Size(flat) + 1;
      fits = count < WIDE_NAMES && read_number(value, &number) && PyDict_SetItem(flat, joined, value) == 0 &&
             PyDict_Size(flat) == count;
    }
    Py_DecRef(joined);
  }
  return fits;
}

static bool is_nested(PyObject *values) {
  PyObject *key, *value;
  for (Py_ssize_t at = 0; PyDict_Next(values, &at, &key, &value);) {
    if (Py_TYPE(value) == &PyDict_Type) return true;
  }
  return false;
}

static bool write_nested(Run *run, Call call) {
  PyObject *flat = !PyErr_Occurred() && is_nested(call.values) ? PyDict_New() : NULL;
  bool is_flat = flat && add_plain(call.values, NULL, flat, DEPTH_MAX);
  call.values = flat;
  bool is_written = is_flat && write_call(run, &call);
  Py_DecRef(flat);
  return is_written;
}

/* --- what Python sees */

static PyObject *log_in_python(Run *run, PyObject *const *args, Py_ssize_t count, PyObject *keywords) {
  PyObject *twin = PyObject_GetAttr((PyObject *)run, name.log);
  PyObject *given = twin ? PyTuple_New(count) : NULL, *named = given ? PyDict_New() : NULL;
  bool ready = named != NULL;
  for (Py_ssize_t i = 0; ready && i < count; i++) {
    Py_IncRef(args[i]);
    PyTuple_SetItem(given, i, args[i]);
  }
  for (Py_ssize_t i = 0; ready && keywords && i < PyTuple_Size(keywords); i++) {
    ready = PyDict_SetItem(named, PyTuple_GetItem(keywords, i), args[count + i]) == 0;
  }
  PyObject *result = ready ? PyObject_Call(twin, given, named) : NULL;
  Py_DecRef(named);
  Py_DecRef(given);
  Py_DecRef(twin);
  return result;
}

static PyObject *run_log(Run *run, PyObject *const *args, Py_ssize_t count, PyObject *keywords) {
  Call call;
  if (read_call(args, count, keywords, &call) && (write_call(run, &call) || write_nested(run, call))) {
    Py_IncRef(Py_None);
    return Py_None;
  }
  return PyErr_Occurred() ? NULL : log_in_python(run, args, count, keywords);
}

static PyObject *get_flag(char *run, size_t offset) { return PyBool_FromLong(run[offset]); }

static int set_flag(char *run, PyObject *value, size_t offset) {
  run[offset] = value && PyObject_IsTrue(value) > 0;
  replace_cache((Cache){0});
  return 0;
}

static PyObject *get_cursor(Journal *journal, void *unused __attribute__((unused))) {
  PyObject *tuple = PyTuple_New(CURSOR_FIELDS);
  for (int i = 0; tuple && i < CURSOR_FIELDS; i++) {
    PyObject *field = PyLong_FromLongLong(journal->cursor[i]);
    if (!field) {
      Py_DecRef(tuple);
      return NULL;
    }
    PyTuple_SetItem(tuple, i, field);
  }
  return tuple;
}

static int set_cursor(Journal *journal, PyObject *tuple, void *unused __attribute__((unused))) {
  long long cursor[CURSOR_FIELDS];
  bool valid = tuple && PyTuple_Size(tuple) == CURSOR_FIELDS;
  for (int i = 0; valid && i < CURSOR_FIELDS; i++) valid = read_int(PyTuple_GetItem(tuple, i), &cursor[i]);
  if (!valid) {
    PyErr_BadArgument();
    return -1;
  }
  memcpy(journal->cursor, cursor, sizeof cursor);
  replace_cache((Cache){0});
  return 0;
}

/* pack(values, names): the values of a dict as doubles, or None unless pack_values() accepts them. */
static PyObject *pack(PyObject *module __attribute__((unused)), PyObject *const *args, Py_ssize_t count,
                      PyObject *keywords __attribute__((unused))) {
  Py_ssize_t size = count == 2 ? PyTuple_Size(args[1]) : -1;
  if (size < 0 || Py_TYPE(args[0]) != &PyDict_Type) {
    PyErr_BadArgument();
    return NULL;
  }
  PyObject *packed = PyBytes_FromStringAndSize(NULL, 8 * size);
  if (!packed) return NULL;
  if (PyDict_Size(args[0]) == size && pack_values(args[0], args[1], size, PyBytes_AsString(packed))) {
    return packed;
  }
  Py_DecRef(packed);
  Py_IncRef(Py_None);
  return Py_None;
}

static void mark_forked(void) { *unforked = 0; }

/* The buffer is never released, so the flag stays valid. The handler is for kernels that do not zero it. */
static PyObject *watch_forks(PyObject *module __attribute__((unused)), PyObject *const *args,
                             Py_ssize_t count, PyObject *keywords __attribute__((unused))) {
  Py_buffer view;
  if (count != 1) PyErr_BadArgument();
  if (count != 1 || PyObject_GetBuffer(args[0], &view, PyBUF_WRITABLE) < 0) return NULL;
  unforked = view.buf;
  pthread_atfork(NULL, NULL, mark_forked);
  Py_IncRef(Py_None);
  return Py_None;
}

/* share_marks(ticks, type). Neither is ever released, so both pointers stay valid. */
static PyObject *share_marks(PyObject *module __attribute__((unused)), PyObject *const *args,
                             Py_ssize_t count, PyObject *keywords __attribute__((unused))) {
  Py_buffer view;
  if (count != 2) PyErr_BadArgument();
  if (count != 2 || PyObject_GetBuffer(args[0], &view, PyBUF_WRITABLE) < 0) return NULL;
  tick = view.buf;
  Py_IncRef(args[1]);
  counted_step = (PyTypeObject *)args[1];
  Py_IncRef(Py_None);
  return Py_None;
}

static PyType_Slot span_slots[] = {
  {Py_tp_members, (PyMemberDef[]){{"first", T_LONGLONG, offsetof(Span, first), 0, NULL},
                                  {"last", T_LONGLONG, offsetof(Span, last), 0, NULL}, {0}}},
  {0},
};
static PyType_Slot journal_slots[] = {
  {Py_tp_members, (PyMemberDef[]){{"_seed", T_UINT, offsetof(Journal, seed), 0, NULL}, {0}}},
  {Py_tp_getset, (PyGetSetDef[]){{"_cursor", get_cursor, set_cursor, NULL, NULL}, {0}}},
  {0},
};
/* inspect reads the signature from this text, and inherits the docstring from Run.log. */
#define SIGNATURE "log($self, values=None, /, *more, step=None, weight=None, **odd)\n--\n\n"
static PyType_Slot run_slots[] = {
  {Py_tp_members, (PyMemberDef[]){{"_step", T_LONGLONG, offsetof(Run, step), 0, NULL},
                                  {"_named_step", T_LONGLONG, offsetof(Run, named_step), 0, NULL},
                                  {"_marked_step", T_LONGLONG, offsetof(Run, marked_step), 0, NULL},
                                  {"_is_marking", T_BOOL, offsetof(Run, is_marking), 0, NULL}, {0}}},
  {Py_tp_getset, (PyGetSetDef[]){{"_busy", get_flag, set_flag, NULL, (void *)offsetof(Run, busy)},
                                 {"_exclusive", get_flag, set_flag, NULL, (void *)offsetof(Run, exclusive)},
                                 {0}}},
  {Py_tp_methods, (PyMethodDef[]){{"log", run_log, METH_FASTCALL | METH_KEYWORDS, SIGNATURE}, {0}}},
  {0},
};

static bool add_class(PyObject *module, const char *path, int bytes, PyType_Slot *slots) {
  PyType_Spec spec = {path, bytes, 0, Py_TPFLAGS_BASETYPE | Py_TPFLAGS_HAVE_VERSION_TAG, slots};
  PyObject *type = PyType_FromSpec(&spec);
  bool added = type && PyObject_SetAttrString(module, strrchr(path, '.') + 1, type) == 0;
  Py_DecRef(type);
  return added;
}

#define INTERN(field, text) (name.field = PyUnicode_InternFromString(text))

__attribute__((visibility("default"))) PyObject *PyInit__writer(void) {
  static PyMethodDef functions[] = {{"watch_forks", watch_forks, METH_FASTCALL | METH_KEYWORDS, NULL},
                                    {"share_marks", share_marks, METH_FASTCALL | METH_KEYWORDS, NULL},
                                    {"pack", pack, METH_FASTCALL | METH_KEYWORDS, NULL}, {0}};
  static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "rankzero._writer", .m_size = -1,
                                   .m_methods = functions};
  rz_crc32_init();
  PyObject *module = PyModule_Create2(&definition, PYTHON_ABI_VERSION);
  if (module && INTERN(step, "step") && INTERN(weight, "weight") && INTERN(log, "_log") &&
      INTERN(known, "_known") && INTERN(nested, "_nested") && INTERN(journal, "_journal") &&
      INTERN(u8, "_u8") && INTERN(best, "best") && INTERN(layout, "layout") && INTERN(spans, "spans") &&
      INTERN(id, "id") && INTERN(last, "last") && INTERN(slash, "/") &&
      add_class(module, "rankzero._writer.SpanState", sizeof(Span), span_slots) &&
      add_class(module, "rankzero._writer.JournalState", sizeof(Journal), journal_slots) &&
      add_class(module, "rankzero._writer.RunState", sizeof(Run), run_slots) &&
      PyModule_AddIntConstant(module, "INTERFACE", INTERFACE) == 0) return module;
  Py_DecRef(module);
  return NULL;
}
