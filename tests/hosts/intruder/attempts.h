/* What somebody on a host might try in order to reach a secret. Each attempt prints one line:
 * "ACTOR TARGET ATTEMPT held (ERROR)" or "ACTOR TARGET ATTEMPT THROUGH". */
#ifndef TCCP_TESTS_ATTEMPTS_H
#define TCCP_TESTS_ATTEMPTS_H

#include <sys/types.h>

struct victim {
    pid_t pid;
    uid_t uid;
    char name[32];
    char mapping[64];    /* An entry of its map_files. */
    char descriptor[64]; /* The path of one of its open descriptors. */
};

/* These change nothing even where they get through. */
void attempts_on_process(const char *actor, const struct victim *victim);
void attempts_on_files(const char *actor);

/* These would change the machine. */
void attempts_on_kernel(const char *actor);

#endif
