/* tccp-ec2: a subset of the EC2 API on the customer's machine (docs/guide/ec2.md). */
#include "cli/ec2/commands.h"
#include "cli/ec2/server.h"
#include "cli/ec2/service/account.h"
#include "cli/ec2/service/adopt.h"
#include "cli/ec2/service/images.h"
#include "cli/ec2/service/team_keys.h"

#include "lib/client/base/files.h"
#include "lib/daemon/daemon.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#define ENV_HEADING "# tccp-ec2 has written this file."

enum { SECRET_HEAP_SIZE = 512 * 1024, TIMEOUT_S = 15, ENV_SIZE_MAX = 4096 };

static enum exit_code images_check(const struct ec2_site *site)
{
    struct ec2_images images;

    if (ec2_images_list(&site->cli, site->image_directory, &images) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (images.count == 0) {
        client_warn(&site->cli.client, "no-images",
                    "%s has no file NAME.vm yet; one needs only the line image = \"DIR\"",
                    site->image_directory);
    }
    return EXIT_DONE;
}

static enum exit_code store_open(struct ec2_site *site, const struct ec2_options *options)
{
    const struct ec2_store_config config = {
        .path = options->state_path,
        .perimeter_id = site->perimeter_id,
        .founder = site->founder,
        .own_key = private_key_spki(site->settings.unlocked_key),
        .may_only_read = options->command != EC2_COMMAND_SERVE,
        .renews_credentials = options->renews_credentials,
    };
    OWN(ec2_team_keys) struct ec2_team_keys keys = {0};

    CLI_TRY(ec2_team_keys_load(site, &site->cli.client, &keys));
    return ec2_store_open(&site->cli.client, &config, &site->store);
}

static bool is_new(const struct ec2_site *site)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = ec2_snapshot_take(site->store);

    return snapshot->records->n_records == 0;
}

/* A recovery can lose the records of VMs and disks that still exist. */
static enum status strays_adopt(struct ec2_cloud *cloud)
{
    OWN(ec2_change) struct ec2_change change = {0};

    TRY(ec2_account_refresh(cloud));
    change = ec2_change_begin(cloud->site->store);
    TRY(change.records->founder.len > 0 ? ec2_records_adopt(cloud, change.records) : STATUS_OK);
    return change.records->n_records == change.former->n_records
               ? STATUS_OK
               : ec2_change_commit(&change, cloud, EC2_BY_USER);
}

/* Only the first start needs the coordinator. The file has to hold the credentials in any case. */
static enum exit_code state_prepare(const struct ec2_site *site)
{
    struct ec2_error error = {.code = ""};
    OWN(ec2_cloud) struct ec2_cloud cloud = {.site = site, .error = &error};
    OWN(ec2_change) struct ec2_change change = {0};

    if (is_new(site) && ec2_account_refresh(&cloud) != STATUS_OK) {
        return ec2_error_report(site, &error);
    }
    if (site->may_adopt && strays_adopt(&cloud) != STATUS_OK) {
        client_alert(&site->cli.client, "not-adopted", "%s", TAKE(error).message);
    }
    change = ec2_change_begin(site->store);
    return ec2_change_save(&change, &error) == STATUS_OK ? EXIT_DONE
                                                         : ec2_error_report(site, &error);
}

/* A slip such as `--env .env` must not replace somebody's own file. */
static enum exit_code env_check(const struct client_context *client, const char *path)
{
    OWN(wiped_bytes) struct bytes former = {0};

    if (file_exists(path) &&
        (file_read_at(AT_FDCWD, path, ENV_SIZE_MAX, &former) != STATUS_OK ||
         (former.size > 0 && !view_begins_with(bytes_view(&former), ENV_HEADING)))) {
        return client_fail(client, EXIT_FAILED, "name another file with --env",
                           "%s exists, and is not a file of tccp-ec2", path);
    }
    return EXIT_DONE;
}

/* Without the last lines, a client might use other credentials, ask the metadata service of a real
 * cloud, or send its requests to a proxy. */
static enum exit_code env_write(const struct ec2_site *site, const char *path, const char *url,
                                const char *host)
{
    OWN(ec2_snapshot) struct ec2_snapshot *snapshot = ec2_snapshot_take(site->store);
    const struct phrase text = phrase_of(
        ENV_HEADING
        " Whoever reads it can control your instances.\n"
        "export AWS_ENDPOINT_URL='%s' AWS_URL='%s'\n"
        "export AWS_REGION=%s AWS_DEFAULT_REGION=%s\n"
        "export AWS_ACCESS_KEY_ID=%s\n"
        "export AWS_SECRET_ACCESS_KEY=%s\n"
        "unset AWS_PROFILE AWS_DEFAULT_PROFILE AWS_SESSION_TOKEN AWS_SECURITY_TOKEN "
        "AWS_ENDPOINT_URL_EC2\n"
        "export AWS_EC2_METADATA_DISABLED=true\n"
        "export no_proxy=\"%s${no_proxy:+,$no_proxy}\" NO_PROXY=\"%s${NO_PROXY:+,$NO_PROXY}\"\n",
        url, url, site->region, site->region, snapshot->records->access_key,
        snapshot->records->secret_key, host, host);

    return file_store(&site->cli.client, path, 0600, view_string(text.text));
}

static enum exit_code serve(struct ec2_site *site, const struct ec2_options *options)
{
    const struct client_context *client = &site->cli.client;
    char host_and_port[ADDRESS_TEXT_SIZE];
    struct ec2_keeper *keeper;
    struct address address;
    struct phrase url;
    sigset_t signals;
    int socket, signal_number;

    CLI_TRY(images_check(site));
    CLI_TRY(env_check(client, options->env_path));
    CLI_TRY(store_open(site, options));
    CLI_TRY(ec2_server_listen(client, options->listen, &socket, &address));
    CLI_TRY(state_prepare(site));
    address_format(&address, host_and_port);
    url = phrase_of("http://%s", host_and_port);
    CLI_TRY(env_write(site, options->env_path, url.text, address.host));
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGINT);
    (void)sigaddset(&signals, SIGTERM);
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL);
    keeper = ec2_keeper_start(site);
    if (!keeper || !ec2_server_start(site, keeper, socket)) {
        return client_fail_status(client, "start its threads", STATUS_NO_MEMORY);
    }
    (void)fprintf(stderr, "tccp-ec2 listens at %s. To use it, run: . %s%s\n", url.text,
                  strchr(options->env_path, '/') ? "" : "./", options->env_path);
    notify_ready();
    (void)sigwait(&signals, &signal_number);
    return EXIT_DONE;
}

static enum exit_code run(struct ec2_site *site, const struct ec2_options *options)
{
    enum exit_code result;

    daemon_log_start(options->is_verbose ? LOG_INFO : LOG_WARNING);
    if (options->command == EC2_COMMAND_SERVE) {
        return serve(site, options);
    }
    CLI_TRY(store_open(site, options));
    result = ec2_command_run(site, options);
    (void)fflush(stdout);
    return result;
}

static void on_event(UNUSED void *argument, const struct client_event *event)
{
    if (event->kind == CLIENT_WARNING) {
        log_event(LOG_WARNING, event->code, "detail=\"%s\"", event->text);
    }
}

int main(int argc, char **argv)
{
    struct client_failure failure = {.code = NULL};
    struct ec2_site site = {
        .cli.client = {.listener.on_event = on_event, .failure = &failure, .timeout_s = TIMEOUT_S}};
    struct ec2_options options;
    enum exit_code result;

    /* daemon_harden() is not used, because a passphrase command would inherit its restrictions. */
    (void)signal(SIGPIPE, SIG_IGN);
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    (void)!secret_heap_start(SECRET_HEAP_SIZE);
    /* Each thread would otherwise keep the memory of the longest list that it has made. */
    (void)mallopt(M_ARENA_MAX, 1);
    user_state_locate(&site.cli.client);
    result = ec2_options_read(argc, argv, &site, &options);
    result = result ?: run(&site, &options);
    if (result != EXIT_DONE) {
        (void)fprintf(stderr, "tccp-ec2: %s\n", failure.text);
    }
    if (result != EXIT_DONE && *failure.hint) {
        (void)fprintf(stderr, "hint: %s\n", failure.hint);
    }
    /* The threads are not waited for. Every step has to survive a kill anyway. */
    _exit((int)result);
}
