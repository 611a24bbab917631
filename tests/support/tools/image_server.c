/*
 * image_server FOLDER [CERTIFICATE KEY]: serves FOLDER/NAME on a free port of 127.0.0.1, which it
 * prints, by HTTP or by HTTPS. For each request FOLDER/requests gets a
 * line: the way, and the offset that was asked for. A request is for /WAY/NAME:
 *
 *   plain         as a server should
 *   no-range      knows nothing of Range
 *   wrong-range   answers a Range with other bytes than those asked for, and says so
 *   breaks        closes each connection after 100,000 bytes
 *   no-length     the same, and tells no length
 *   stalls        stops after 100,000 bytes of the file until FOLDER/go exists
 *   silent        never answers
 *   busy          503, until FOLDER/go exists
 *   later         429 with Retry-After of the seconds in FOLDER/later, until so many have passed
 * since that file was written restarts      breaks the first connection, and then does not listen
 * for a moment endless       zeroes without end babbles       a redirection whose body has no end
 *   private       wants the user "a" with the password "b", and the query "?token=c"
 *   moved         redirects to the URL in FOLDER/moved, with NAME behind it
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { PIECE_SIZE = 100000, PAUSE_US = 20000, RESTART_US = 600000 };

struct request {
    BIO *peer;
    char head[4096], way[32], name[128];
    long long offset;
};

static bool way_is(const struct request *request, const char *way)
{
    return strcmp(request->way, way) == 0;
}

static void send_bytes(const struct request *request, const void *data, int size)
{
    if (BIO_write(request->peer, data, size) != size) {
        _exit(0);
    }
}

__attribute__((format(printf, 2, 3))) static void send_head(const struct request *request,
                                                            const char *format, ...)
{
    char text[1024];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    (void)BIO_printf(request->peer, "HTTP/1.1 %s\r\nConnection: close\r\n\r\n", text);
}

static void request_read(struct request *request)
{
    const char *range;
    int log;

    for (size_t size = 0; !strstr(request->head, "\r\n\r\n"); size++) {
        if (size == sizeof request->head - 1 ||
            BIO_read(request->peer, request->head + size, 1) != 1) {
            _exit(0);
        }
    }
    if (sscanf(request->head, "%*s /%31[^/]/%127[^ ?/]", request->way, request->name) != 2) {
        _exit(0);
    }
    range = strstr(request->head, "\r\nRange: bytes=");
    request->offset = range ? strtoll(strchr(range, '=') + 1, NULL, 10) : 0;
    log = open("requests", O_WRONLY | O_CREAT | O_APPEND, 0644);
    (void)dprintf(log, "%s %lld\n", request->way, request->offset);
}

static void file_send(const struct request *request, int fd, long long size)
{
    static char piece[PIECE_SIZE];
    long long at = way_is(request, "no-range") ? 0 : request->offset;
    ssize_t count;

    if (at > 0 && way_is(request, "wrong-range")) {
        at--;
    }
    if (at >= size) {
        send_head(request, "416 Range Not Satisfiable");
        return;
    }
    if (at > 0) {
        send_head(request, "206 Partial Content\r\nContent-Range: bytes %lld-%lld/%lld\r\n%s: %lld",
                  at, size - 1, size, way_is(request, "no-length") ? "Left" : "Content-Length",
                  size - at);
    } else {
        send_head(request, "200 OK\r\n%s: %lld",
                  way_is(request, "no-length") ? "Left" : "Content-Length", size);
    }
    for (; (count = pread(fd, piece, sizeof piece, at)) > 0; at += count) {
        while (way_is(request, "stalls") && at >= PIECE_SIZE && access("go", F_OK) != 0) {
            (void)usleep(PAUSE_US);
        }
        send_bytes(request, piece, (int)count);
        if (way_is(request, "restarts") && request->offset == 0) {
            (void)kill(getppid(), SIGUSR1);
            (void)usleep(RESTART_US / 4);
            return;
        }
        if (way_is(request, "breaks") || way_is(request, "no-length")) {
            return;
        }
    }
}

/* The seconds that a client is asked to wait; 0 once they have passed. */
static long delay_read(void)
{
    char text[16] = "";
    struct stat info;
    const int fd = open("later", O_RDONLY);
    const long delay_s = read(fd, text, sizeof text - 1) > 0 ? strtol(text, NULL, 10) : 0;

    return fstat(fd, &info) == 0 && time(NULL) < info.st_mtime + delay_s ? delay_s : 0;
}

static void request_answer(const struct request *request)
{
    static const char zeroes[4096];
    char url[512] = "";
    struct stat info;
    const int fd = open(way_is(request, "moved") ? "moved" : request->name, O_RDONLY);

    if (way_is(request, "silent")) {
        (void)BIO_read(request->peer, url, 1);
    } else if (way_is(request, "endless")) {
        for (send_head(request, "200 OK");;) {
            send_bytes(request, zeroes, sizeof zeroes);
        }
    } else if (way_is(request, "babbles")) {
        (void)BIO_puts(request->peer,
                       "HTTP/1.1 302 Found\r\nLocation: /\r\nContent-Length: 999999999999\r\n\r\n");
        for (;; (void)usleep(PAUSE_US)) {
            send_bytes(request, zeroes, sizeof zeroes);
        }
    } else if (way_is(request, "busy") && access("go", F_OK) != 0) {
        send_head(request, "503 Service Unavailable");
    } else if (way_is(request, "later") && delay_read() > 0) {
        send_head(request, "429 Too Many Requests\r\nRetry-After: %ld", delay_read());
    } else if (way_is(request, "private") && (!strstr(request->head, "?token=c ") ||
                                              !strstr(request->head, ": Basic YTpi\r\n"))) {
        send_head(request, "403 Forbidden");
    } else if (fstat(fd, &info) != 0) {
        send_head(request, "404 Not Found");
        send_bytes(request, zeroes, sizeof zeroes);
    } else if (way_is(request, "moved") && read(fd, url, sizeof url - 1) > 0) {
        send_head(request, "302 Found\r\nLocation: %s/%s", url, request->name);
    } else {
        file_send(request, fd, info.st_size);
    }
}

_Noreturn static void connection_serve(int fd, SSL_CTX *tls)
{
    struct request request = {.peer = BIO_new_socket(fd, BIO_CLOSE)};

    if (tls) {
        request.peer = BIO_push(BIO_new_ssl(tls, 0), request.peer);
    }
    request_read(&request);
    request_answer(&request);
    _exit(0);
}

static void on_restart(int number)
{
    (void)number; /* It only has to interrupt accept(). */
}

/* At the port of *address, or at a free one. */
static int listener_open(struct sockaddr_in *address)
{
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof *address;

    return setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
                   bind(listener, (struct sockaddr *)address, size) == 0 &&
                   listen(listener, SOMAXCONN) == 0 &&
                   getsockname(listener, (struct sockaddr *)address, &size) == 0
               ? listener
               : -1;
}

int main(int argc, char **argv)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    SSL_CTX *tls = argc == 4 ? SSL_CTX_new(TLS_server_method()) : NULL;
    int listener = listener_open(&address);

    if ((argc != 2 && argc != 4) ||
        (tls && (SSL_CTX_use_certificate_chain_file(tls, argv[2]) != 1 ||
                 SSL_CTX_use_PrivateKey_file(tls, argv[3], SSL_FILETYPE_PEM) != 1)) ||
        chdir(argv[1]) != 0 || listener < 0) {
        perror("usage: image_server FOLDER [CERTIFICATE KEY]");
        _exit(1);
    }
    (void)signal(SIGCHLD, SIG_IGN);
    (void)sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_restart}, NULL);
    (void)dprintf(STDOUT_FILENO, "%u\n", ntohs(address.sin_port));
    for (;;) {
        const int fd = accept(listener, NULL, NULL);

        if (fd < 0) {
            (void)close(listener);
            (void)usleep(RESTART_US);
            listener = listener_open(&address);
            continue;
        }
        if (fork() == 0) {
            (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
            (void)close(listener);
            connection_serve(fd, tls);
        }
        (void)close(fd);
    }
}
