/* What an agent's configuration says of migrations and images, and what it may not say. */
#include "tests/support/base/test.h"

#include "lib/perimeter/root.h"
#include "nodeagent/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int set_up(void **state)
{
    static char path[32];
    int fd;

    strcpy(path, "/tmp/tccp-config-XXXXXX");
    fd = mkstemp(path);
    *state = path;
    return fd < 0 ? -1 : close(fd);
}

static int tear_down(void **state)
{
    return unlink(*state);
}

TESTS_HAVE(.before_all = set_up, .after_all = tear_down);

/* A configuration that is whole, and another line, the third. */
static enum status read_with(const char *path, const char *line,
                             struct nodeagent_config *ret_config, char *ret_error)
{
    const struct digest perimeter = {{0}};
    char id[PERIMETER_ID_TEXT_SIZE];
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    perimeter_id_print(&perimeter, id);
    assert_true(fprintf(file, "perimeter = \"%s\"\ncoordinators = {\"tc1:7440\"}\n%s\n", id, line) >
                0);
    assert_int_equal(fclose(file), 0);
    ret_error[0] = '\0';
    return nodeagent_config_read(path, ret_config, ret_error);
}

TEST(a_wrong_value_is_told_in_one_line)
{
    static const struct {
        const char *line, *what;
    } mistakes[] = {
        {"shared-directory = \"srv/vms\"", "shared-directory: \"srv/vms\" is no absolute path"},
        {"shared-directory = \"nfs://host/vms\"", "is no absolute path"},
        {"shared-directory = {\"/a\", \"/b\"}", "{"},
        {"migration-address = \"n1.example\"",
         "migration-address: \"n1.example\" is not host:port"},
        {"migration-address = \"n1.example:0\"", "is not host:port"},
        {"migration-address = \":7442\"", "is not host:port"},
        {"migration-address = \"n1.example:70000\"", "is not host:port"},
        {"migration-address = \"unix:/run/agent.sock\"", "is not host:port"},
        {"image-networks = {\"public\", \"10.0.0.1/8\"}", "\"10.0.0.1/8\" is none of"},
        {"image-networks = {\"none\", \"public\"}", "\"none\" is none of"},
        {"image-networks = {\"\"}", "is none of"},
        {"image-ca = \"ca.pem\"", "is no absolute path"},
        {"export-directory = \"exports\"", "export-directory: no absolute path"},
        {"image-patience-s = 0", "image-patience-s"},
        {"migration-adress = \"n1.example:7442\"", "migration-adress"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(mistakes); i++) {
        char error[CONFIG_ERROR_SIZE], expected[64];
        struct nodeagent_config config = {0};

        assert_status(read_with(*state, mistakes[i].line, &config, error), STATUS_MALFORMED);
        (void)snprintf(expected, sizeof expected, "%s:3: ", (const char *)*state);
        if (strncmp(error, expected, strlen(expected)) != 0 || !strstr(error, mistakes[i].what) ||
            strchr(error, '\n')) {
            fail_msg("%s -> %s", mistakes[i].line, error);
        }
    }
}

TEST(without_a_word_of_it_nothing_is_shared_and_no_migration_taken)
{
    static const char *const lines[] = {"", "shared-directory = \"\"", "migration-address = \"\""};

    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        char error[CONFIG_ERROR_SIZE];
        OWN(nodeagent_config) struct nodeagent_config config = {0};

        assert_ok(read_with(*state, lines[i], &config, error));
        assert_null(config.shared_directory);
        assert_null(config.migration_address);
    }
}

TEST(what_is_said_is_read)
{
    OWN(nodeagent_config) struct nodeagent_config config = {0};
    char error[CONFIG_ERROR_SIZE];

    assert_ok(read_with(*state,
                        "shared-directory = \"/srv/vms\"\nmigration-address = \"[::1]:7442\"",
                        &config, error));
    assert_string_equal(config.shared_directory, "/srv/vms");
    assert_string_equal(config.migration_address, "[::1]:7442");
}

TEST(images_come_from_public_addresses_unless_the_operator_says_otherwise)
{
    static const struct {
        const char *line, *networks;
    } cases[] = {
        {"", "public"},
        {"development = true", "public,127.0.0.0/8,::1"},
        {"development = true\nimage-networks = {\"10.0.0.0/8\", \"!10.0.0.1\"}",
         "10.0.0.0/8,!10.0.0.1"},
        {"image-networks = {}", ""},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        OWN(nodeagent_config) struct nodeagent_config config = {0};
        char error[CONFIG_ERROR_SIZE];

        assert_ok(read_with(*state, cases[i].line, &config, error));
        assert_string_equal(config.image_networks, cases[i].networks);
    }
}
