/* Runs one piece of work at a time on a second thread, while the caller prepares the next. */
#ifndef TCCP_CLIENT_BACKGROUND_H
#define TCCP_CLIENT_BACKGROUND_H

#include "lib/base/status.h"

#include <pthread.h>
#include <stdbool.h>

/* It begins as zeroes. Wait for it before anything that the work uses is read or freed. */
struct background {
    enum status (*work)(void *argument);
    void *argument;
    enum status status;
    bool has_thread;
    pthread_t thread;
};

/* No earlier work may be running. If there is no thread to be had, this does the work itself. */
void background_start(struct background *background, enum status (*work)(void *argument),
                      void *argument);
/* Returns the result of the last work, or STATUS_OK if there was none. */
enum status background_wait(struct background *background);

#endif
