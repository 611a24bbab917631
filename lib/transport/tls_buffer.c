/* The two buffers that OpenSSL reads and writes in place of a socket. */
#include "lib/transport/tls_internal.h"

#include <stdlib.h>
#include <string.h>

enum { BUFFER_CAPACITY_MIN = 512 };

enum status tls_buffer_reserve(struct tls_buffer *buffer, size_t more)
{
    size_t held = buffer->size - buffer->start, capacity = buffer->capacity;
    uint8_t *data;

    if (buffer->start > 0 && more > capacity - buffer->size) {
        memmove(buffer->data, buffer->data + buffer->start, held);
        buffer->start = 0;
        buffer->size = held;
    }
    if (more <= capacity - buffer->size) {
        return STATUS_OK;
    }
    capacity = capacity ? capacity : BUFFER_CAPACITY_MIN;
    while (capacity - held < more) {
        capacity *= 2;
    }
    data = realloc(buffer->data, capacity);
    if (!data) {
        return STATUS_NO_MEMORY;
    }
    buffer->data = data;
    buffer->capacity = capacity;
    return STATUS_OK;
}

enum status tls_buffer_append(struct tls_buffer *buffer, struct view bytes)
{
    if (bytes.size == 0) {
        return STATUS_OK;
    }
    TRY(tls_buffer_reserve(buffer, bytes.size));
    memcpy(buffer->data + buffer->size, bytes.data, bytes.size);
    buffer->size += bytes.size;
    return STATUS_OK;
}

void tls_buffer_free(struct tls_buffer *buffer)
{
    free(buffer->data);
    *buffer = (struct tls_buffer){0};
}

void tls_buffer_consume(struct tls_buffer *buffer, size_t size)
{
    ASSERT(size <= buffer->size - buffer->start);
    buffer->start += size;
    /* An idle connection holds no buffer. */
    if (buffer->start == buffer->size) {
        tls_buffer_free(buffer);
    }
}

size_t tls_kept(const struct tls *tls)
{
    return tls->in.size - tls->in.start;
}

static int bio_read(BIO *bio, char *data, size_t size, size_t *ret_size)
{
    struct tls *tls = BIO_get_data(bio);
    size_t held = tls_kept(tls);

    BIO_clear_retry_flags(bio);
    if (held == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    *ret_size = size < held ? size : held;
    memcpy(data, tls->in.data + tls->in.start, *ret_size);
    tls_buffer_consume(&tls->in, *ret_size);
    return 1;
}

static int bio_write(BIO *bio, const char *data, size_t size, size_t *ret_size)
{
    struct tls *tls = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    if (tls_buffer_append(&tls->out, (struct view){(const uint8_t *)data, size}) != STATUS_OK) {
        return 0;
    }
    *ret_size = size;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

BIO_METHOD *tls_bio_method_new(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_TYPE_SOURCE_SINK | BIO_get_new_index(), "tccp buffers");

    if (method && BIO_meth_set_read_ex(method, bio_read) &&
        BIO_meth_set_write_ex(method, bio_write) && BIO_meth_set_ctrl(method, bio_control)) {
        return method;
    }
    BIO_meth_free(method);
    return NULL;
}
