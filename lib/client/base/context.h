/*
 * What the client library knows of the program that calls it, and how it reports to that program.
 *
 * Invariants:
 * - The library reads no options and no environment, prints nothing and handles no signals.
 * - A function that returns anything but EXIT_DONE has reported why, unless it says otherwise.
 * - Each failure and warning has a stable code. Its text is for people, and decides nothing.
 * - A context is a plain value. A changed copy gives one call other settings.
 */
#ifndef TCCP_CLIENT_CONTEXT_H
#define TCCP_CLIENT_CONTEXT_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/base/statement.h"
#include "lib/base/typed.h"

#include <limits.h>

/* The class of a result, which is also the exit status of tccpctl. It is never EXIT_DONE if a part
 * of the request failed. */
enum exit_code {
    EXIT_DONE = 0,
    EXIT_FAILED = 1,
    EXIT_NOT_READY = 2, /* no leader, not set up yet */
    EXIT_UNTRUSTED = 3, /* a signature, proof or verdict did not hold */
    EXIT_NOT_FOUND = 4,
    EXIT_DENIED = 5,
    EXIT_TIMED_OUT = 6,
    EXIT_USAGE = 64,
};

/*
 * TRY for functions that return an exit code: returns the result of `call` from the calling
 * function unless it is EXIT_DONE. The function that failed has already reported why. Only OWN
 * variables are cleaned up on the way out.
 */
#define CLIENT_TRY(call)                                                                           \
    do {                                                                                           \
        const enum exit_code try_exit_code_ = (call);                                              \
        if (try_exit_code_ != EXIT_DONE) {                                                         \
            return try_exit_code_;                                                                 \
        }                                                                                          \
    } while (0)

enum { CLIENT_TEXT_SIZE = 1024 };

/* A phrase, a hint or a sentence for people. What does not fit is cut off. */
struct phrase {
    char text[CLIENT_TEXT_SIZE];
};
PRINTF_LIKE(1, 2) struct phrase phrase_of(const char *format, ...);

enum client_message_kind { CLIENT_FAILURE, CLIENT_WARNING, CLIENT_NOTE };

/* The strings are valid during the call of the listener. */
struct client_event {
    enum client_message_kind kind;
    const char *code; /* a string constant; NULL for a note */
    const char *text;
    const char *hint; /* may be empty; NULL if the caller's own help is the best advice */
};

/* A copy of a failure. Its code is the name of a refusal or of an exit code. */
struct client_failure {
    const char *code;
    char text[CLIENT_TEXT_SIZE], hint[CLIENT_TEXT_SIZE];
};

struct private_key;

/* Each function may be NULL. */
struct client_listener {
    void (*on_event)(void *argument, const struct client_event *event);
    /* The line replaces the previous one. NULL removes it. */
    void (*on_progress)(void *argument, const char *line);
    /* Says what continues if the program is interrupted. It is valid until the call with NULL. */
    void (*on_waiting)(void *argument, const char *hint);
    /* Whether a person would see a question. */
    bool (*can_ask)(void *argument);
    /* Returns EXIT_DONE to proceed, or reports a failure. Without it, consent is refused. */
    enum exit_code (*on_question)(void *argument, const char *question);
    /* Long work polls this, and cleans up before it fails. */
    bool (*is_cancelled)(void *argument);
    void *argument;
    /* Lends the user's private key until the program ends, or reports a failure. */
    enum exit_code (*unlock_identity)(void *argument, const struct private_key **ret_key);
};

struct client_context {
    struct client_listener listener;
    /* If set, it receives the latest failure instead of the listener. */
    struct client_failure *failure;
    /* If set, failures begin with it. `vm apply` puts the name of its file here. */
    const char *subject;
    /* Holds what protects against rollbacks, and ends with a slash. Empty if there is none. */
    char state_directory[PATH_MAX];
    /* Whose VMs and disks names refer to: a key id, a public key file or a user. NULL: the
     * caller's. */
    const char *owner;
    const char *aws_profile; /* in a credentials file; NULL: the only or the default one */
    unsigned timeout_s;
    bool is_watched; /* A person follows the notes, so a wait also notes each new state. */
    bool quiet, verbose;
};

/* These report a failure and return its class: `return client_refuse(client, "sign", &refusal);` */
PRINTF_LIKE(4, 5)
enum exit_code client_fail(const struct client_context *client, enum exit_code exit_code,
                           const char *hint, const char *format, ...);
PRINTF_LIKE(2, 3)
enum exit_code client_fail_usage(const struct client_context *client, const char *format, ...);
/* "cannot WHAT", and the reason. */
enum exit_code client_refuse(const struct client_context *client, const char *what,
                             const struct refusal *refusal);
enum exit_code client_refuse_with(const struct client_context *client, const char *what,
                                  const struct refusal *refusal, const char *hint);
enum exit_code client_fail_status(const struct client_context *client, const char *what,
                                  enum status status);
/* Uses the refusal if the status is STATUS_REFUSED. */
enum exit_code client_fail_either(const struct client_context *client, const char *what,
                                  enum status status, const struct refusal *refusal);
/* "cannot VERB PATH", and the reason. */
enum exit_code client_fail_errno(const struct client_context *client, const char *verb,
                                 const char *path);
enum exit_code client_fail_about(const struct client_context *client, const char *verb,
                                 const char *path, enum status status,
                                 const struct refusal *refusal);
/* "PATH:LINE:COLUMN: ...", or "PATH: ..." if the error is about the whole text. */
enum exit_code client_fail_text(const struct client_context *client, const char *path,
                                const struct text_error *error);
/* Reports a failure that a copy of the context has caught, with its code and this hint. */
enum exit_code client_fail_again(const struct client_context *client, enum exit_code exit_code,
                                 const struct client_failure *failure, const char *hint);
enum exit_code exit_code_of(enum refusal_code code);

/* These return EXIT_DONE for STATUS_OK alone, and report any other status. */
static inline enum exit_code client_check(const struct client_context *client, const char *what,
                                          enum status status)
{
    return status == STATUS_OK ? EXIT_DONE
                               : (client_fail_status(client, what, status) ?: EXIT_FAILED);
}

static inline enum exit_code client_check_either(const struct client_context *client,
                                                 const char *what, enum status status,
                                                 const struct refusal *refusal)
{
    return status == STATUS_OK ? EXIT_DONE
                               : (client_fail_either(client, what, status, refusal) ?: EXIT_FAILED);
}

/* A quiet context drops notes and warnings. */
PRINTF_LIKE(2, 3) void client_note(const struct client_context *client, const char *format, ...);
PRINTF_LIKE(3, 4)
void client_warn(const struct client_context *client, const char *code, const char *format, ...);
/* A warning that data or a protection may be lost. It is never dropped. */
PRINTF_LIKE(3, 4)
void client_alert(const struct client_context *client, const char *code, const char *format, ...);

/* These call the listener. */
void client_progress(const struct client_context *client, const char *line);
void client_waiting(const struct client_context *client, const char *hint);
bool client_can_ask(const struct client_context *client);
enum exit_code client_confirm_step(const struct client_context *client, const char *question);
bool client_is_cancelled(const struct client_context *client);

/* Returns false if there is no state directory, or if the path is too long. */
bool client_state_path(const struct client_context *client, const char *name,
                       char ret_path[PATH_MAX]);

/* Wall clock, in seconds since 1970. */
uint64_t now_s(void);

/* Fails with EXIT_USAGE if the value looks like a secret. `place` is its option or variable. */
enum exit_code client_refuse_secret(const struct client_context *client, const char *place,
                                    const char *value);

#endif
