/* The loop over the records of a produced batch, for installs that have a C compiler.
 *
 * walk.py is the reference and the fallback. walk_step() must accept exactly the records that its _walk_step() accepts.
 * The bytes come from the network, so take() is the only function that may advance through them.
 *
 * The user's compiler builds this file in its default mode, which is not C23 for Microsoft's and Apple's. A failed
 * build falls back to Python, so use a feature of C23 only under a test of __STDC_VERSION__.
 */
#define Py_LIMITED_API 0x030E0000
#include <Python.h>

#include <stdbool.h>
#include <stdint.h>

#if defined(__STDC_VERSION__) && __STDC_VERSION__ >= 202311L
#define NODISCARD [[nodiscard]]
#else
#define NODISCARD
#endif

#define MAX_RECORD_HEADERS 5000 /* STEP_HEADERS in walk.py */
/* Taking the GIL back can mean a wait for another thread, which would cost a small batch more than its parsing. */
#define MIN_RECORDS_WITHOUT_GIL 2000
#define NULL_LENGTH 1 /* the varint for -1 */

typedef struct {
    const uint8_t *next;
    size_t left;
} Input;

typedef struct {
    long long index; /* of the next record */
    long long stop;
    long long headers_left;
    long long largest; /* timestamp deltas, in milliseconds */
    long long smallest;
    int is_keyless;
} Walk;

/* Moves the next `size` bytes of the input to `part`. This is the bounds check. */
NODISCARD static inline bool take(Input *input, size_t size, Input *part)
{
    if (size > input->left)
        return false;
    part->next = input->next;
    part->left = size;
    input->next += size;
    input->left -= size;
    return true;
}

NODISCARD static inline bool read_byte(Input *input, uint8_t *byte)
{
    Input part;
    if (!take(input, 1, &part))
        return false;
    *byte = *part.next;
    return true;
}

/* Reads a varint in zigzag form that has at most `bits` bits. */
NODISCARD static inline bool read_varint(Input *input, int bits, uint64_t *value)
{
    uint8_t byte;
    if (!read_byte(input, &byte))
        return false;
    *value = byte & 127;
    for (int shift = 7; byte & 128; shift += 7) {
        if (!read_byte(input, &byte) || (bits - shift < 7 && byte >> (bits - shift)))
            return false;
        *value |= (uint64_t)(byte & 127) << shift;
    }
    return true;
}

/* Reads a varint that must be an int32 >= 0. */
NODISCARD static inline bool read_length(Input *input, size_t *length)
{
    uint64_t zigzag;
    if (!read_varint(input, 32, &zigzag) || zigzag & 1)
        return false;
    *length = (size_t)(zigzag >> 1);
    return true;
}

/* Moves a length and that many bytes to `field`. */
NODISCARD static inline bool read_field(Input *input, Input *field)
{
    size_t length;
    return read_length(input, &length) && take(input, length, field);
}

/* Skips a key or value that may be null. */
NODISCARD static inline bool skip_nullable(Input *input, bool *is_null)
{
    Input ahead = *input, field;
    uint8_t byte;
    *is_null = read_byte(&ahead, &byte) && byte == NULL_LENGTH;
    if (!*is_null)
        return read_field(input, &field);
    *input = ahead;
    return true;
}

/* As in Kafka, a header's key must not be null, and its bytes are not decoded. */
NODISCARD static inline bool skip_headers(Input *record, Walk *walk)
{
    size_t count;
    Input key;
    bool is_null;
    if (!read_length(record, &count) || count > MAX_RECORD_HEADERS)
        return false;
    walk->headers_left -= (long long)count;
    while (count--) {
        if (!read_field(record, &key) || !skip_nullable(record, &is_null))
            return false;
    }
    return true;
}

NODISCARD static inline bool walk_record(Input *input, Walk *walk)
{
    Input record;
    uint8_t attributes;
    uint64_t zigzag;
    size_t offset;
    bool is_keyless, is_tombstone;
    if (!read_field(input, &record) || !read_byte(&record, &attributes) || !read_varint(&record, 64, &zigzag))
        return false;
    if (!read_length(&record, &offset) || (long long)offset != walk->index)
        return false;
    if (!skip_nullable(&record, &is_keyless) || !skip_nullable(&record, &is_tombstone))
        return false;
    if (!skip_headers(&record, walk) || record.left)
        return false;
    long long delta = zigzag & 1 ? -(long long)(zigzag >> 1) - 1 : (long long)(zigzag >> 1);
    if (delta > walk->largest)
        walk->largest = delta;
    if (delta < walk->smallest)
        walk->smallest = delta;
    walk->is_keyless |= is_keyless;
    walk->index++;
    return true;
}

static PyObject *walk_step(PyObject *module, PyObject *arguments)
{
    Py_buffer data;
    Py_ssize_t position;
    Walk given;
    (void)module;
    if (!PyArg_ParseTuple(arguments, "y*nLLL(LLp)", &data, &position, &given.index, &given.stop, &given.headers_left,
                          &given.largest, &given.smallest, &given.is_keyless))
        return NULL;
    Walk walk = given; /* a copy whose address stays here, so that the compiler can keep it in registers */
    Py_ssize_t size = data.len;
    Input input = {data.buf, (size_t)size}, earlier;
    bool is_valid = walk.index >= 0 && take(&input, (size_t)position, &earlier);
    bool is_large = is_valid && walk.stop > walk.index && walk.stop - walk.index >= MIN_RECORDS_WITHOUT_GIL;

    /* An exported buffer cannot be resized or freed, so the bounds hold even if another thread changes the bytes. */
    PyThreadState *thread = is_large ? PyEval_SaveThread() : NULL;
    while (is_valid && walk.index < walk.stop && walk.headers_left > 0)
        is_valid = walk_record(&input, &walk);
    if (is_large)
        PyEval_RestoreThread(thread);
    PyBuffer_Release(&data);

    if (!is_valid) {
        PyErr_SetString(PyExc_ValueError, "a record is invalid or unusual");
        return NULL;
    }
    return Py_BuildValue("(LLO)nL", walk.largest, walk.smallest, walk.is_keyless ? Py_True : Py_False,
                         size - (Py_ssize_t)input.left, walk.index);
}

static PyMethodDef METHODS[] = {
    {"walk_step", walk_step, METH_VARARGS, "Works like _walk_step() in walk.py."},
    {NULL, NULL, 0, NULL},
};

static PyModuleDef MODULE = {PyModuleDef_HEAD_INIT, "_walk", NULL, 0, METHODS, NULL, NULL, NULL, NULL};

PyMODINIT_FUNC PyInit__walk(void)
{
    return PyModuleDef_Init(&MODULE);
}
