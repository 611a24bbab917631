/*
 * The simulated hosts of bench/attest, which take VMs and answer for their health (fleet.h).
 *
 *     bench/vm_hosts COUNT CA NODES
 *
 * Makes so many hosts, writes their manufacturer's certificate and their entries for a manifest,
 * and says "ready". Reads the line `PERIMETER ADDRESS...`, registers them there, and says
 * "registered". From then on it answers each line with the number of measurements that they have
 * signed. The lines `tokens on` and `tokens off` are answered with the number of tokens instead.
 */
#include "bench/fleet.h"

#include "lib/perimeter/root.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LINE_SIZE = 1024 };

static void on_registered(UNUSED void *argument)
{
    (void)puts("registered");
}

static void on_line(uv_poll_t *input, UNUSED int status, UNUSED int events)
{
    char line[LINE_SIZE] = "";

    if (read(STDIN_FILENO, line, sizeof line - 1) <= 0) {
        _exit(0);
    }
    if (view_begins_with(view_string(line), "tokens ")) {
        fleet_want_tokens(input->data, strcmp(line, "tokens on\n") == 0);
        (void)printf("%llu\n", (unsigned long long)fleet_counts(input->data)->tokens);
        return;
    }
    (void)printf("%llu\n", (unsigned long long)fleet_counts(input->data)->measurements);
}

/* The addresses stay in the line. */
static void point(struct fleet *fleet, char *line)
{
    const char *addresses[FLEET_MEMBER_MAX];
    char *rest, *word = strtok_r(line, " \n", &rest);
    struct digest perimeter_id;
    size_t count = 0;

    ASSERT(word && perimeter_id_parse(word, &perimeter_id) == STATUS_OK);
    while (count < FLEET_MEMBER_MAX && (word = strtok_r(NULL, " \n", &rest))) {
        addresses[count++] = word;
    }
    fleet_point(fleet, &perimeter_id, addresses, count, NULL);
}

int main(int argc, char **argv)
{
    const size_t count = argc == 4 ? strtoul(argv[1], NULL, 10) : 0;
    char line[LINE_SIZE];
    struct fleet *fleet;
    uv_poll_t input;
    uv_loop_t loop;

    if (count == 0) {
        (void)fprintf(stderr, "usage: bench/vm_hosts COUNT CA NODES\n");
        return 64;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    ASSERT(uv_loop_init(&loop) == 0);
    fleet = fleet_new(&loop, count);
    fleet_write(fleet, argv[2], argv[3], 0);
    (void)puts("ready");
    if (!fgets(line, sizeof line, stdin)) {
        return 1;
    }
    point(fleet, line);
    fleet_register(fleet, 0, count, FLEET_HOSTING, on_registered, NULL);
    ASSERT(uv_poll_init(&loop, &input, STDIN_FILENO) == 0);
    input.data = fleet;
    ASSERT(uv_poll_start(&input, UV_READABLE, on_line) == 0);
    return uv_run(&loop, UV_RUN_DEFAULT);
}
