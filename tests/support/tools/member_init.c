/*
 * Runs tcd as a closed member without booting a host: member_init DIRECTORY PROGRAM ARGUMENT...
 *
 * This process becomes the program, and a child serves init's end of the link. So that tests can
 * edit them, the records are the files "seed" and "label" in DIRECTORY. The volume is the directory
 * "volume", its key is in "key", and "mounted" is a symbolic link to it. If TEST_CUT_AFTER is N,
 * the program is killed after the Nth request that changes anything.
 */
#include "lib/appliance/init_link.h"
#include "lib/daemon/file.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static enum status record_write(const char *name, struct view content)
{
    if (content.size > 0) {
        return file_replace(name, content);
    }
    return unlink(name) == 0 || errno == ENOENT ? STATUS_OK : STATUS_IO;
}

static enum status volume_mount(struct view key)
{
    OWN(bytes) struct bytes expected = {0};

    TRY(file_read("key", INIT_PAYLOAD_SIZE_MAX, &expected));
    if (!view_equal(key, bytes_view(&expected))) {
        return STATUS_IO;
    }
    return symlink("volume", "mounted") == 0 || errno == EEXIST ? file_make_folder("volume/tcd")
                                                                : STATUS_IO;
}

static enum status volume_format(struct view key)
{
    char erased[] = "erased-XXXXXX";

    if (access("label", F_OK) == 0) {
        return STATUS_EXISTS;
    }
    if (access("volume", F_OK) == 0 && (!mkdtemp(erased) || rename("volume", erased) != 0)) {
        return STATUS_IO;
    }
    TRY(file_make_folder("volume"));
    TRY(file_replace("key", key));
    return volume_mount(key);
}

static enum status answer(uint32_t request, struct view payload, struct bytes *ret_reply)
{
    switch (request) {
    case INIT_LABEL_READ:
        return file_read("label", INIT_PAYLOAD_SIZE_MAX, ret_reply);
    case INIT_SEED_READ:
        return file_read("seed", INIT_PAYLOAD_SIZE_MAX, ret_reply);
    case INIT_LABEL_WRITE:
        return record_write("label", payload);
    case INIT_SEED_WRITE:
        return record_write("seed", payload);
    case INIT_VOLUME_FORMAT:
        return volume_format(payload);
    case INIT_VOLUME_MOUNT:
        return volume_mount(payload);
    default: /* A number from the link. */
        return STATUS_DENIED;
    }
}

static enum status serve(int link, pid_t program)
{
    const char *cut = getenv("TEST_CUT_AFTER");

    for (long left = cut ? strtol(cut, NULL, 10) : 0;;) {
        OWN(bytes) struct bytes payload = {0}, reply = {0};
        enum status status;
        uint32_t request;

        TRY(init_link_receive(link, &request, &payload));
        status = answer(request, bytes_view(&payload), &reply);
        if (request != INIT_LABEL_READ && request != INIT_SEED_READ && --left == 0) {
            (void)kill(program, SIGKILL);
        }
        TRY(init_link_send(link, status, bytes_view(&reply)));
    }
}

int main(int argc, char **argv)
{
    const pid_t program = getpid();
    char number[16];
    int ends[2];

    if (argc < 3 || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) {
        return EXIT_FAILURE;
    }
    if (fork() == 0) {
        (void)close(ends[0]);
        return chdir(argv[1]) == 0 && serve(ends[1], program) == STATUS_CLOSED ? EXIT_SUCCESS
                                                                               : EXIT_FAILURE;
    }
    (void)close(ends[1]);
    (void)snprintf(number, sizeof number, "%d", ends[0]);
    (void)setenv(INIT_LINK_ENVIRONMENT, number, 1);
    (void)execv(argv[2], &argv[2]);
    perror(argv[2]);
    return EXIT_FAILURE;
}
