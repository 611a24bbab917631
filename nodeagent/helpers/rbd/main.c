/* tccp-rbd: reads and writes one client's images in a Ceph pool. docs/man/tccp-rbd.8 */
#include "nodeagent/helpers/rbd/ceph_image.h"
#include "nodeagent/helpers/rbd/rbd_filter.h"

#include <config.h>

#include <argp.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum exit_code { EXIT_DONE = 0, EXIT_FAILED = 1, EXIT_USAGE = 64 };

/* After this long the process ends without having unlocked, and its successor fences it. */
enum { CLOSE_PATIENCE_MS = 10000 };

const char *argp_program_version = POOL_PROGRAM " " PACKAGE_VERSION;

struct rbd_service {
    struct ceph_client client;
    struct ceph_image *image; /* NULL: none is open */
    atomic_bool has_image;    /* for the thread that waits for the client's end */
    bool is_sealed;
};

/* During an outage the main thread can wait in librbd forever. */
static void *hangup_await(void *argument)
{
    const struct rbd_service *service = argument;

    while (poll(&(struct pollfd){.fd = POOL_SOCKET_FD}, 1, -1) <= 0) {
    }
    if (service->has_image) {
        (void)poll(NULL, 0, CLOSE_PATIENCE_MS);
    }
    _exit(EXIT_FAILED);
}

static int image_replace(struct rbd_service *service, const struct pool_request *request)
{
    int result = ceph_image_close(TAKE(service->image));

    if (request->kind != POOL_REQUEST_CLOSE) {
        result = ceph_image_open(&service->client, request, &service->image);
    }
    service->has_image = service->image != NULL;
    return result;
}

static int request_do(struct rbd_service *service, const struct pool_request *request,
                      struct pool_reply *reply)
{
    int result;

    if (service->is_sealed && request->kind >= POOL_REQUEST_CONNECT) {
        return -EPERM;
    }
    if (!service->client.pool) {
        return request->kind == POOL_REQUEST_CONNECT ? ceph_client_connect(&service->client)
                                                     : -ENOTCONN;
    }
    if (request->kind == POOL_REQUEST_SEAL) {
        service->is_sealed = true;
        return 0;
    }
    if (request->kind == POOL_REQUEST_OPEN || request->kind == POOL_REQUEST_INSPECT ||
        request->kind == POOL_REQUEST_CLOSE) {
        return image_replace(service, request);
    }
    result = ceph_client_do(&service->client, request, reply);
    return result == -EOPNOTSUPP && service->image ? ceph_image_do(service->image, request, reply)
                                                   : result;
}

static void requests_serve(struct rbd_service *service)
{
    uint8_t message[sizeof(struct pool_request) + 1];
    struct pool_request request;
    ssize_t size;

    while ((size = TEMP_FAILURE_RETRY(recv(POOL_SOCKET_FD, message, sizeof message, 0))) > 0 &&
           pool_request_parse((struct view){message, (size_t)size}, &request) == STATUS_OK) {
        struct pool_reply reply = {.slot = request.slot};
        int result;

        if (service->image &&
            (request.kind == POOL_REQUEST_READ || request.kind == POOL_REQUEST_WRITE)) {
            ceph_image_transfer(service->image, &request);
            continue;
        }
        result = request_do(service, &request, &reply);
        reply.error = result < 0 ? (uint32_t)-result : 0;
        ceph_client_reply(&reply);
    }
}

int main(int argc, char **argv)
{
    static const struct argp parser = {
        .doc = "Reads and writes disks in a Ceph pool.\vThe agent starts it; see tccp-rbd(8)."};
    struct rbd_service service = {.image = NULL};
    pthread_t thread;
    pid_t child;

    argp_err_exit_status = EXIT_USAGE;
    (void)argp_parse(&parser, argc, argv, 0, NULL, NULL);
    service.client.memory =
        mmap(NULL, POOL_MEMORY_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, POOL_MEMORY_FD, 0);
    if (service.client.memory == MAP_FAILED || fcntl(POOL_SOCKET_FD, F_SETFL, 0) != 0) {
        (void)fprintf(stderr,
                      POOL_PROGRAM ": the agent starts it; set ceph-pool in nodeagent.conf\n");
        return EXIT_USAGE;
    }
    /* The agent collects the parent at once. The child has to outlive the agent. */
    child = fork();
    if (child != 0) {
        _exit(child < 0 ? EXIT_FAILED : EXIT_DONE);
    }
    /* The filter has to come before the first thread, which librados starts at its first call. */
    if (signal(SIGPIPE, SIG_IGN) == SIG_ERR || rbd_filter_enter() != STATUS_OK ||
        pthread_create(&thread, NULL, hangup_await, &service) != 0) {
        _exit(EXIT_FAILED);
    }
    requests_serve(&service);
    /* What libraries do at exit needs system calls that are gone. */
    _exit(ceph_image_close(service.image) == 0 ? EXIT_DONE : EXIT_FAILED);
}
