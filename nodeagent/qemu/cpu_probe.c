#include "nodeagent/qemu/cpu_probe.h"

#include "lib/base/descriptor.h"
#include "lib/base/fields.h"
#include "lib/base/log.h"
#include "lib/transport/timer.h"
#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/qemu/cpu_query.h"

#include <stdlib.h>
#include <sys/stat.h>

enum { LIFETIME_MS = 60 * 1000, RETRY_MS = 5 * 60 * 1000 };

static const struct guest_machine machine = {.memory_mib = GUEST_MEMORY_MIB_MIN, .vcpus = 1};

struct cpu_probe {
    struct uv_loop_s *loop;
    struct launcher_client *launcher;
    void (*on_done)(void *argument);
    void *argument;
    const char *qemu_path;

    struct stat qemu_file; /* as it was before the last probe began */
    struct bytes result;
    uint64_t retry_at_ms;

    bool is_running; /* until the launcher has refused the start, or QEMU is gone */
    struct digest vm;
    struct qmp *qmp;
};

struct cpu_probe *cpu_probe_new(struct uv_loop_s *loop, struct launcher_client *launcher,
                                void (*on_done)(void *argument), void *argument)
{
    const char *qemu_path = getenv(AGENT_QEMU_ENVIRONMENT);
    struct cpu_probe *probe;

    if (!qemu_path) {
        return NULL;
    }
    probe = malloc(sizeof *probe);
    ASSERT(probe);
    *probe = (struct cpu_probe){.loop = loop,
                                .launcher = launcher,
                                .on_done = on_done,
                                .argument = argument,
                                .qemu_path = qemu_path};
    return probe;
}

void cpu_probe_free(struct cpu_probe *probe)
{
    if (probe) {
        launcher_client_forget(probe->launcher, probe);
        qmp_close(probe->qmp);
        bytes_free(&probe->result);
        free(probe);
    }
}

/* `ending` is logged only if there is no result. */
static void probe_finish(struct cpu_probe *probe, const char *ending)
{
    qmp_close(TAKE(probe->qmp));
    probe->is_running = false;
    if (probe->result.size > 0) {
        log_event(LOG_NOTICE, "cpu-probed", "qemu=\"%s\"", probe->qemu_path);
    } else {
        log_event(LOG_WARNING, "cpu-not-probed", "detail=\"%s\"", ending);
    }
    probe->on_done(probe->argument);
}

static void qemu_destroy(struct cpu_probe *probe)
{
    struct launcher_request request = {.kind = LAUNCHER_DESTROY, .vm = probe->vm};

    launcher_client_request(probe->launcher, &request, NULL, NULL, NULL);
}

static void on_answer(void *argument, const struct qmp_reply *reply)
{
    struct cpu_probe *probe = argument;

    if (reply->status != STATUS_OK || cpu_query_parse(reply->value, &probe->result) != STATUS_OK) {
        log_event(LOG_WARNING, "cpu-not-probed", "detail=\"%s\"",
                  reply->status == STATUS_OK ? "QEMU's answer is malformed" : reply->error);
    }
    qemu_destroy(probe);
}

static void on_ready(void *argument)
{
    struct cpu_probe *probe = argument;

    cpu_query_send(probe->qmp, &machine, on_answer, probe);
}

static void on_closed(void *argument, enum status status)
{
    if (status != STATUS_CLOSED) {
        qemu_destroy(argument);
    }
}

static void on_started(void *argument, const struct launcher_reply *reply)
{
    static const struct qmp_handlers handlers = {.on_ready = on_ready, .on_closed = on_closed};
    struct cpu_probe *probe = argument;
    int qmp_fd = reply->fds[VM_FD_QMP];

    if (reply->status != STATUS_OK) {
        probe_finish(probe, reply->status == STATUS_REFUSED ? reply->refusal->detail
                                                            : status_text(reply->status));
        return;
    }
    fd_close_all(reply->fds + VM_FD_MEMORY, VM_FD_COUNT - VM_FD_MEMORY);
    if (qmp_open(probe->loop, qmp_fd, QMP_FRESH, &handlers, probe, &probe->qmp) != STATUS_OK) {
        fd_close(&qmp_fd);
        qemu_destroy(probe);
    }
}

static bool is_same_file(const struct stat *one, const struct stat *other)
{
    return one->st_dev == other->st_dev && one->st_ino == other->st_ino &&
           one->st_ctim.tv_sec == other->st_ctim.tv_sec &&
           one->st_ctim.tv_nsec == other->st_ctim.tv_nsec;
}

static void probe_start_if_needed(struct cpu_probe *probe, bool may_retry)
{
    struct launcher_request request = {
        .kind = LAUNCHER_START, .generation = 1, .prepare_ms = LIFETIME_MS, .machine = machine};
    const uint64_t now_ms = time_boot_ms();
    struct stat file = {0};

    (void)stat(probe->qemu_path, &file);
    if (probe->is_running ||
        (is_same_file(&file, &probe->qemu_file) && (probe->result.size > 0 || !may_retry))) {
        return;
    }
    /* The launcher may still hold an earlier agent's probe, so the id has to be new. */
    (void)big_endian_put(request.vm.bytes + sizeof request.vm.bytes - sizeof now_ms, sizeof now_ms,
                         now_ms);
    bytes_free(&probe->result);
    probe->vm = request.vm;
    probe->qemu_file = file;
    probe->retry_at_ms = now_ms + RETRY_MS;
    probe->is_running = true;
    launcher_client_request(probe->launcher, &request, NULL, on_started, probe);
}

void cpu_probe_refresh(struct cpu_probe *probe)
{
    if (probe) {
        probe_start_if_needed(probe, true);
    }
}

void cpu_probe_poll(struct cpu_probe *probe)
{
    if (probe) {
        probe_start_if_needed(probe, time_boot_ms() >= probe->retry_at_ms);
    }
}

void cpu_probe_on_notice(struct cpu_probe *probe, const struct launcher_notice *notice)
{
    if (cpu_probe_is_running(probe) && notice->kind == LAUNCHER_GONE &&
        digest_equal(&notice->vm, &probe->vm)) {
        probe_finish(probe, notice->detail);
    }
}

bool cpu_probe_is_running(const struct cpu_probe *probe)
{
    return probe && probe->is_running;
}

struct view cpu_probe_result(const struct cpu_probe *probe)
{
    return probe ? bytes_view(&probe->result) : (struct view){0};
}
