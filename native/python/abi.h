/*
 * The part of CPython's stable ABI (PEP 384) that writer.c uses, for 64-bit builds with a GIL.
 *
 * It is declared here so that a build needs no Python.h: many machines lack it, and a cross build would need
 * the pyconfig.h of each target.
 */
#ifndef RANKZERO_PYTHON_ABI_H
#define RANKZERO_PYTHON_ABI_H

#include <sys/types.h>

typedef ssize_t Py_ssize_t;
typedef struct PyTypeObject PyTypeObject;
typedef struct { Py_ssize_t ob_refcnt; PyTypeObject *ob_type; } PyObject;

typedef struct { const char *name; void *function; int flags; const char *doc; } PyMethodDef;
typedef struct { const char *name; int type; Py_ssize_t offset; int flags; const char *doc; } PyMemberDef;
typedef struct { const char *name; void *get, *set; const char *doc; void *closure; } PyGetSetDef;
typedef struct { int slot; void *value; } PyType_Slot;
typedef struct { const char *name; int basicsize, itemsize; unsigned flags; PyType_Slot *slots; } PyType_Spec;

typedef struct {
  struct { PyObject head; void *init; Py_ssize_t index; PyObject *copy; } m_base;
  const char *m_name, *m_doc;
  Py_ssize_t m_size;
  void *m_methods, *m_slots, *m_traverse, *m_clear, *m_free;
} PyModuleDef;

typedef struct {
  void *buf;
  PyObject *obj;
  Py_ssize_t len, itemsize;
  int readonly, ndim;
  void *format, *shape, *strides, *suboffsets, *internal;
} Py_buffer;

enum {
  PYTHON_ABI_VERSION = 3, METH_KEYWORDS = 2, METH_FASTCALL = 0x80, T_UINT = 11, T_BOOL = 14, T_LONGLONG = 17,
  Py_tp_methods = 64, Py_tp_members = 72, Py_tp_getset = 73, PyBUF_WRITABLE = 1,
  Py_TPFLAGS_BASETYPE = 1 << 10, Py_TPFLAGS_HAVE_VERSION_TAG = 1 << 18,
};

extern PyTypeObject PyBool_Type, PyDict_Type, PyFloat_Type, PyLong_Type, PyUnicode_Type;
extern PyObject _Py_NoneStruct;
#define Py_None (&_Py_NoneStruct)
#define Py_TYPE(object) ((object)->ob_type)
#define PyModuleDef_HEAD_INIT {{1, NULL}, NULL, 0, NULL}

/* Both accept NULL. */
void Py_IncRef(PyObject *);
void Py_DecRef(PyObject *);

PyObject *PyBool_FromLong(long);
void PyBuffer_Release(Py_buffer *);
char *PyBytes_AsString(PyObject *);
PyObject *PyBytes_FromStringAndSize(const char *, Py_ssize_t);
PyObject *PyDict_GetItemWithError(PyObject *, PyObject *);
PyObject *PyDict_New(void);
int PyDict_Next(PyObject *, Py_ssize_t *, PyObject **, PyObject **);
int PyDict_SetItem(PyObject *, PyObject *, PyObject *);
Py_ssize_t PyDict_Size(PyObject *);
int PyErr_BadArgument(void);
PyObject *PyErr_Occurred(void);
double PyFloat_AsDouble(PyObject *);
PyObject *PyList_GetItem(PyObject *, Py_ssize_t);
Py_ssize_t PyList_Size(PyObject *);
long long PyLong_AsLongLong(PyObject *);
long long PyLong_AsLongLongAndOverflow(PyObject *, int *);
PyObject *PyLong_FromLongLong(long long);
int PyModule_AddIntConstant(PyObject *, const char *, long);
PyObject *PyModule_Create2(PyModuleDef *, int);
PyObject *PyObject_Call(PyObject *, PyObject *, PyObject *);
PyObject *PyObject_GetAttr(PyObject *, PyObject *);
int PyObject_GetBuffer(PyObject *, Py_buffer *, int);
int PyObject_IsTrue(PyObject *);
int PyObject_SetAttr(PyObject *, PyObject *, PyObject *);
int PyObject_SetAttrString(PyObject *, const char *, PyObject *);
PyObject *PySequence_Tuple(PyObject *);
PyObject *PyTuple_GetItem(PyObject *, Py_ssize_t);
PyObject *PyTuple_New(Py_ssize_t);
int PyTuple_SetItem(PyObject *, Py_ssize_t, PyObject *);
Py_ssize_t PyTuple_Size(PyObject *);
PyObject *PyType_FromSpec(PyType_Spec *);
int PyUnicode_Compare(PyObject *, PyObject *);
PyObject *PyUnicode_Concat(PyObject *, PyObject *);
Py_ssize_t PyUnicode_GetLength(PyObject *);
PyObject *PyUnicode_InternFromString(const char *);

#endif
