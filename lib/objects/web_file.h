/*
 * Downloads one public file from a web server. It blocks, follows redirections, and resumes after
 * a broken connection. Only TLS authenticates the result, so the caller checks it or requires TLS.
 */
#ifndef TCCP_OBJECTS_WEB_FILE_H
#define TCCP_OBJECTS_WEB_FILE_H

#include "lib/base/bytes.h"

enum { WEB_FILE_REASON_SIZE = 256 };

struct web_file {
    const char *url;
    const char *ca_path; /* NULL: the system's CAs */
    bool needs_tls;      /* also after each redirection */
    uint64_t size_max;
    int fd; /* of an empty file, which receives the content */
    /* `total` is 0 if it is unknown. Returning false cancels the download. */
    bool (*on_progress)(void *argument, uint64_t done, uint64_t total);
    void *argument;
};

/* STATUS_CLOSED if it was cancelled. Any other failure is STATUS_IO, with a reason for people. */
WARN_UNUSED enum status web_file_download(const struct web_file *file,
                                          char ret_reason[WEB_FILE_REASON_SIZE]);

#endif
