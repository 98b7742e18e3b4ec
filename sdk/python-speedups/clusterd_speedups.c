/*
 * An optional extension of the Python SDK. It checks that a value consists of JSON's own types, writes its JSON and copies it, all
 * in one walk. The text is the one that clusterd/json_text.py writes without it.
 *
 * It reports no fault. For any value that is unusual it returns None, and the SDK's Python code then converts the value, warns or
 * refuses it.
 *
 * No Python code runs during a walk: only objects of the exact built-in types are touched, and the garbage collector is paused, since
 * a finalizer could change a container. Borrowed references are therefore safe.
 */
#define Py_LIMITED_API 0x030A0000
#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include <math.h>
#include <stdbool.h>
#include <string.h>

enum {
	FIRST_CAPACITY = 4096,
	MAX_LEVELS = 1000, /* This bounds the recursion, whatever the caller asks for. */
};

static const char tag[] =
	"$python"; /* An object with this member needs another form if it is to be decoded with its classes. */

struct walk {
	char *text;
	size_t size;
	size_t capacity;
	size_t limit; /* The most bytes that the text may have. */
	bool copies;
};

static bool write_value(struct walk *walk, PyObject *value, int levels, PyObject **copy);

static bool grow(struct walk *walk, size_t size)
{
	if (size > walk->limit - walk->size)
		return false;
	size_t capacity = Py_MIN(walk->limit, Py_MAX(2 * (walk->size + size), (size_t)FIRST_CAPACITY));
	char *text = PyMem_Realloc(walk->text, capacity);
	if (!text)
		return false;
	walk->text = text;
	walk->capacity = capacity;
	return true;
}

static inline bool append(struct walk *walk, const char *data, size_t size)
{
	if (size == 0)
		return true;
	if (size > walk->capacity - walk->size && !grow(walk, size))
		return false;
	memcpy(walk->text + walk->size, data, size);
	walk->size += size;
	return true;
}

static bool write_escape(struct walk *walk, unsigned char character)
{
	static const char escaped[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt", digits[] = "0123456789abcdef";
	if (character == '\0')
		return false; /* A cluster cannot store it. */
	const char *found = strchr(escaped, character);
	if (found)
		return append(walk, (const char[]){'\\', letters[found - escaped]}, 2);
	return append(walk, (const char[]){'\\', 'u', '0', '0', digits[character >> 4], digits[character & 15]}, 6);
}

static bool write_text(struct walk *walk, PyObject *value, bool is_key)
{
	Py_ssize_t size = 0;
	const char *start = PyUnicode_AsUTF8AndSize(value, &size); /* This fails for a lone surrogate. */
	if (!start || !append(walk, "\"", 1))
		return false;
	if (is_key && walk->copies && size == sizeof tag - 1 && memcmp(start, tag, sizeof tag - 1) == 0)
		return false;
	const char *end = start + size;
	for (const char *at = start; at < end; at++) {
		unsigned char character = (unsigned char)*at;
		if (character >= ' ' && character != '"' && character != '\\')
			continue;
		if (!append(walk, start, (size_t)(at - start)) || !write_escape(walk, character))
			return false;
		start = at + 1;
	}
	return append(walk, start, (size_t)(end - start)) && append(walk, "\"", 1);
}

static bool write_integer(struct walk *walk, PyObject *value)
{
	int overflow = 0;
	long long number = PyLong_AsLongLongAndOverflow(value, &overflow);
	if (overflow)
		return false;
	char digits[24];
	size_t first = sizeof digits;
	unsigned long long rest = number < 0 ? -(unsigned long long)number : (unsigned long long)number;
	do
		digits[--first] = (char)('0' + rest % 10);
	while ((rest /= 10) > 0);
	if (number < 0)
		digits[--first] = '-';
	return append(walk, digits + first, sizeof digits - first);
}

static bool write_float(struct walk *walk, PyObject *value)
{
	double number = PyFloat_AsDouble(value);
	char *digits = isfinite(number) ? PyOS_double_to_string(number, 'r', 0, Py_DTSF_ADD_DOT_0, NULL) : NULL;
	bool is_written = digits && append(walk, digits, strlen(digits));
	PyMem_Free(digits);
	return is_written;
}

/* `copy` is NULL, or a shallow copy of the list. The containers in it are replaced by their own copies. */
static bool write_list(struct walk *walk, PyObject *list, int levels, PyObject *copy)
{
	Py_ssize_t count = PyList_Size(list);
	if (!append(walk, "[", 1))
		return false;
	for (Py_ssize_t i = 0; i < count; i++) {
		PyObject *inner = NULL;
		if ((i > 0 && !append(walk, ",", 1)) || !write_value(walk, PyList_GetItem(list, i), levels, &inner))
			return false;
		if (inner && PyList_SetItem(copy, i, inner) < 0) /* This takes the reference, even if it fails. */
			return false;
	}
	return append(walk, "]", 1);
}

static bool write_dictionary(struct walk *walk, PyObject *dictionary, int levels, PyObject *copy)
{
	PyObject *key = NULL, *item = NULL;
	Py_ssize_t position = 0;
	if (!append(walk, "{", 1))
		return false;
	for (bool is_first = true; PyDict_Next(dictionary, &position, &key, &item); is_first = false) {
		PyObject *inner = NULL;
		if (!is_first && !append(walk, ",", 1))
			return false;
		if (!write_text(walk, key, true) || !append(walk, ":", 1) || !write_value(walk, item, levels, &inner))
			return false;
		bool is_stored = !inner || PyDict_SetItem(copy, key, inner) == 0;
		Py_XDECREF(inner);
		if (!is_stored)
			return false;
	}
	return append(walk, "}", 1);
}

/* Copying a dictionary may compare its keys, which would run the `__eq__` of any other class. */
static bool has_text_keys(PyObject *dictionary)
{
	PyObject *key = NULL;
	for (Py_ssize_t position = 0; PyDict_Next(dictionary, &position, &key, NULL);)
		if (!PyUnicode_CheckExact(key))
			return false;
	return true;
}

/* If the walk copies, and the value is a container, this sets `*copy` to a new reference. It sets nothing if it returns false. */
static bool write_value(struct walk *walk, PyObject *value, int levels, PyObject **copy)
{
	if (PyUnicode_CheckExact(value))
		return write_text(walk, value, false);
	if (PyLong_CheckExact(value))
		return write_integer(walk, value);
	if (PyFloat_CheckExact(value))
		return write_float(walk, value);
	if (value == Py_None || value == Py_True)
		return append(walk, value == Py_None ? "null" : "true", 4);
	if (value == Py_False)
		return append(walk, "false", 5);
	bool is_list = PyList_CheckExact(value);
	if (levels <= 0 || !(is_list || (PyDict_CheckExact(value) && has_text_keys(value))))
		return false;
	PyObject *made = NULL;
	if (walk->copies) {
		made = is_list ? PyList_GetSlice(value, 0, PY_SSIZE_T_MAX) : PyDict_Copy(value);
		if (!made)
			return false;
	}
	if (!(is_list ? write_list : write_dictionary)(walk, value, levels - 1, made)) {
		Py_XDECREF(made);
		return false;
	}
	*copy = made;
	return true;
}

static PyObject *run_walk(PyObject *arguments, bool copies)
{
	PyObject *value = NULL, *copy = NULL, *result = NULL;
	int levels = 0;
	Py_ssize_t limit = 0;
	if (!PyArg_ParseTuple(arguments, "Oin", &value, &levels, &limit))
		return NULL;
	struct walk walk = {.limit = (size_t)Py_MAX(limit, 0), .copies = copies};
	bool was_collecting = PyGC_Disable();
	bool is_written = write_value(&walk, value, Py_MIN(levels, MAX_LEVELS), &copy);
	if (was_collecting)
		PyGC_Enable();
	if (!is_written) {
		PyErr_Clear();
		result = Py_NewRef(Py_None);
	} else if (copies) {
		result = Py_BuildValue("y#O", walk.text, (Py_ssize_t)walk.size, copy ? copy : value);
	} else {
		result = PyBytes_FromStringAndSize(walk.text, (Py_ssize_t)walk.size);
	}
	Py_XDECREF(copy);
	PyMem_Free(walk.text);
	return result;
}

static PyObject *encode(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	return run_walk(arguments, false);
}

static PyObject *encode_and_copy(PyObject *Py_UNUSED(module), PyObject *arguments)
{
	return run_walk(arguments, true);
}

static PyMethodDef functions[] = {
	{"encode", encode, METH_VARARGS,
         "encode(value, levels, size): its JSON, or None if it is unusual, deeper or larger."},
	{"encode_and_copy", encode_and_copy, METH_VARARGS,
         "The same, but it gives the JSON and a copy, and None for the key $python."},
	{NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
	.m_base = PyModuleDef_HEAD_INIT,
	.m_name = "clusterd_speedups",
	.m_doc = "Faster encoding of plain values for the package clusterd.",
	.m_methods = functions,
};

PyMODINIT_FUNC PyInit_clusterd_speedups(void);

PyMODINIT_FUNC PyInit_clusterd_speedups(void)
{
	return PyModuleDef_Init(&definition);
}
