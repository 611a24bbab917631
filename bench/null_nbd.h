/* An NBD server without a cipher or a drive: the most that QEMU's client and the socket allow. */
#ifndef TCCP_BENCH_NULL_NBD_H
#define TCCP_BENCH_NULL_NBD_H

#include <stdint.h>
#include <sys/types.h>

/* Starts a child that drops writes and answers reads with any bytes. ret_fd: QEMU's socket. */
pid_t null_nbd_start(uint64_t size, int *ret_fd);

#endif
