/* tccp-web: the status page and the metrics (docs/operate/web.md). */
#include "web/browser.h"
#include "web/server.h"
#include "web/web_config.h"

#include "lib/base/secret.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/daemon/daemon.h"
#include "lib/transport/address.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <uv.h>

enum { SECRET_HEAP_SIZE = 256 * 1024, TOKEN_SIZE = 16, STOP_TIMEOUT_S = 1 };

struct web {
    struct client_context client;
    struct web_config config;
    char page_path[HEX_SIZE(TOKEN_SIZE) + 2];
    uv_loop_t loop;
    struct signals *signals;
    struct web_poller *poller;
    struct web_watcher *watcher;
    struct web_server *servers[2];
    size_t server_count;
};

static enum exit_code listen_on(struct web *web, const char *address)
{
    const struct web_config *config = &web->config;
    const struct web_site site = {
        .has_metrics = strcmp(address, config->metrics_address) == 0,
        .has_customer_metrics = config->has_customer_metrics,
        .is_unix = view_begins_with(view_string(address), "unix:"),
        .needs_staff = !config->is_personal,
        .page_path = strcmp(address, config->page_address) == 0 ? web->page_path : NULL,
    };
    char error[LISTENER_ERROR_SIZE];

    if (web_server_open(&web->loop, address, site, web->poller, web->watcher,
                        &web->servers[web->server_count], error) != STATUS_OK) {
        return client_fail(&web->client, EXIT_FAILED, "", "%s", error);
    }
    web->server_count++;
    log_event(LOG_INFO, "listening", "address=%s metrics=%s page=%s", address,
              site.has_metrics ? "yes" : "no", site.page_path ? "yes" : "no");
    return EXIT_DONE;
}

static enum exit_code service_start(struct web *web)
{
    const struct web_config *config = &web->config;

    web->page_path[0] = '/';
    if (*config->metrics_address) {
        CLIENT_TRY(listen_on(web, config->metrics_address));
    }
    if (*config->page_address && strcmp(config->page_address, config->metrics_address) != 0) {
        CLIENT_TRY(listen_on(web, config->page_address));
    }
    notify_ready();
    return EXIT_DONE;
}

static enum exit_code personal_start(struct web *web)
{
    char token[HEX_SIZE(TOKEN_SIZE)], host[ADDRESS_TEXT_SIZE], url[2 * ADDRESS_TEXT_SIZE];
    uint8_t entropy[TOKEN_SIZE];
    struct address address;

    entropy_fill(entropy, sizeof entropy);
    hex_encode((struct view){entropy, sizeof entropy}, token);
    (void)snprintf(web->page_path, sizeof web->page_path, "/%s/", token);
    CLIENT_TRY(listen_on(web, web->config.page_address));
    ASSERT(address_parse(web->config.page_address, &address) == STATUS_OK);
    address.port = web_server_port(web->servers[0]);
    address_format(&address, host);
    (void)snprintf(url, sizeof url, "http://%s%s", host, web->page_path);
    client_note(&web->client, "Your page is at this private address until you press Ctrl-C:");
    (void)puts(url);
    (void)fflush(stdout);
    if (web->config.opens_browser) {
        browser_open(url);
    }
    return EXIT_DONE;
}

static void on_stop(void *argument, UNUSED int signal_number)
{
    struct web *web = argument;

    notify_stopping();
    /* A poll changes nothing, so there is no reason to wait for its timeouts. */
    daemon_end_within(STOP_TIMEOUT_S);
    uv_stop(&web->loop);
}

/* The personal page ends with its terminal. The service has nothing to reload. */
static void on_hangup(void *argument)
{
    struct web *web = argument;

    if (web->config.is_personal) {
        on_stop(web, SIGHUP);
    }
}

static enum exit_code serve(struct web *web)
{
    const struct web_config *config = &web->config;
    enum exit_code result;

    daemon_log_start(config->is_personal ? LOG_WARNING : LOG_INFO);
    if (uv_loop_init(&web->loop) != 0 ||
        signals_open(&web->loop, on_stop, on_hangup, web, &web->signals) != STATUS_OK ||
        web_poller_open(&web->loop, &config->settings, config->interval_s,
                        *config->page_address || config->has_customer_metrics,
                        &web->poller) != STATUS_OK ||
        web_watcher_open(&web->loop, &config->settings, config->interval_s, &web->watcher) !=
            STATUS_OK) {
        return client_fail_status(&web->client, "start", STATUS_NO_MEMORY);
    }
    result = config->is_personal ? personal_start(web) : service_start(web);
    if (result == EXIT_DONE) {
        (void)uv_run(&web->loop, UV_RUN_DEFAULT);
    }
    while (web->server_count > 0) {
        web_server_close(web->servers[--web->server_count]);
    }
    web_watcher_close(web->watcher);
    web_poller_close(web->poller);
    signals_close(web->signals);
    (void)uv_run(&web->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&web->loop);
    return result;
}

static void on_event(UNUSED void *argument, const struct client_event *event)
{
    (void)fprintf(stderr, "%s%s\n", event->kind == CLIENT_WARNING ? "warning: " : "", event->text);
}

int main(int argc, char **argv)
{
    struct client_failure failure = {.code = NULL};
    struct web web = {.client = {.listener.on_event = on_event, .failure = &failure},
                      .config.settings.client = &web.client};
    enum exit_code result;

    /* daemon_harden() is not used, because a browser would inherit its restrictions. */
    (void)signal(SIGPIPE, SIG_IGN);
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    (void)!secret_heap_start(SECRET_HEAP_SIZE);
    user_state_locate(&web.client);
    web_config_read_arguments(&web.config, argc, argv);
    result = web_config_load(&web.config);
    if (result == EXIT_DONE && !web.config.only_checks) {
        result = serve(&web);
    }
    if (result != EXIT_DONE) {
        (void)fprintf(stderr, "tccp-web: %s\n", failure.text);
        if (*failure.hint) {
            (void)fprintf(stderr, "hint: %s\n", failure.hint);
        } else if (result == EXIT_USAGE) {
            (void)fputs("hint: see `tccpctl help`\n", stderr);
        }
    }
    web_config_free(&web.config);
    return (int)result;
}
