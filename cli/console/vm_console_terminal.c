#include "cli/console/vm_console_terminal.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <termios.h>
#include <unistd.h>

static const int signals[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGILL,  SIGABRT, SIGBUS,  SIGFPE,
                              SIGUSR1, SIGSEGV, SIGUSR2, SIGALRM, SIGTERM, SIGXCPU, SIGTSTP};

/* A signal's handler has no argument. */
static struct {
    volatile sig_atomic_t is_taken;
    struct termios before;
    struct termios raw; /* but for output: the program's own messages end their lines as ever */
    struct sigaction actions[ARRAY_SIZE(signals)];
} terminal;

static void on_signal(int number)
{
    const int error = errno;
    struct sigaction ours;
    sigset_t this_one;

    (void)tcsetattr(STDIN_FILENO, TCSANOW, &terminal.before);
    (void)sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, &ours);
    (void)sigemptyset(&this_one);
    (void)sigaddset(&this_one, number);
    (void)sigprocmask(SIG_UNBLOCK, &this_one, NULL);
    (void)raise(number);
    /* It was stopped, and goes on. */
    (void)sigaction(number, &ours, NULL);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &terminal.raw);
    errno = error;
}

bool terminal_take(void)
{
    if (tcgetattr(STDIN_FILENO, &terminal.before) != 0) {
        return false;
    }
    terminal.raw = terminal.before;
    cfmakeraw(&terminal.raw);
    terminal.raw.c_oflag = terminal.before.c_oflag;
    for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
        (void)sigaction(signals[i], NULL, &terminal.actions[i]);
        if (terminal.actions[i].sa_handler != SIG_IGN) {
            (void)sigaction(signals[i],
                            &(struct sigaction){.sa_handler = on_signal, .sa_flags = SA_RESTART},
                            NULL);
        }
    }
    terminal.is_taken = true;
    return tcsetattr(STDIN_FILENO, TCSANOW, &terminal.raw) == 0;
}

void terminal_give_back(void)
{
    if (!terminal.is_taken) {
        return;
    }
    /* What was typed for the guest and not read is not for the shell. */
    (void)tcflush(STDIN_FILENO, TCIFLUSH);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &terminal.before);
    for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
        (void)sigaction(signals[i], &terminal.actions[i], NULL);
    }
    terminal.is_taken = false;
}

static bool write_all(struct view bytes)
{
    while (bytes.size > 0) {
        const ssize_t count = write(STDOUT_FILENO, bytes.data, bytes.size);

        if (count >= 0) {
            bytes = (struct view){bytes.data + count, bytes.size - (size_t)count};
        } else if (errno == EAGAIN) {
            (void)poll(&(struct pollfd){.fd = STDOUT_FILENO, .events = POLLOUT}, 1, -1);
        } else if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

bool terminal_write(struct view bytes)
{
    struct termios untouched = terminal.raw;
    bool is_written;
    int error;

    if (!terminal.is_taken || bytes.size == 0) {
        return write_all(bytes);
    }
    untouched.c_oflag &= ~(tcflag_t)OPOST;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &untouched);
    is_written = write_all(bytes);
    error = errno;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &terminal.raw);
    errno = error;
    return is_written;
}
