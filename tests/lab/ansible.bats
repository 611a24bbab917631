#!/usr/bin/env bats
# What can be checked of the playbooks without hosts.

bats_require_minimum_version 1.5.0

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    role=$TOP_SRCDIR/ansible/roles/tccp
    export LC_ALL=C.UTF-8 HOME=$PWD XDG_CACHE_HOME=$PWD/cache
}

# module NAME ARGUMENTS-AS-JSON
module() {
    /usr/bin/python3 "$role/library/$1.py" <<<"{\"ANSIBLE_MODULE_ARGS\": $2}"
}

configure() {
    module tccp_config "{\"path\": \"$PWD/conf\", \"settings\": $1, \"defaults\": ${2:-{\}}}"
}

@test "ansible-lint finds nothing" {
    cp -r "$TOP_SRCDIR/ansible" .
    cd ansible
    # Only --all installs the large package that has amazon.aws. Without it, those modules' options are not checked.
    if [ "${TCCP_CHECK_LEVEL:-}" != all ]; then
        echo "mock_modules: [$(grep -oE 'amazon\.aws\.\w+' examples/ec2.yml | sort -u | paste -sd,)]" >../lint.yml
        options=(--config-file "$BATS_TEST_TMPDIR/lint.yml" --project-dir .)
    fi
    run ansible-lint "${options[@]}" --offline --strict --nocolor </dev/null
    echo "$output"
    [ "$status" = 0 ]
}

@test "the role's nginx configuration is the one in the manual" {
    sed -n '/^```nginx/,/^```$/{/^```/!p}' "$TOP_SRCDIR/docs/operate/image-store.md" | diff - "$role/files/tccp-store.nginx"
}

@test "a file of another perimeter, or in another encoding, is refused and left alone" {
    echo 'perimeter = "one"' | tee before >conf
    run -1 configure '{"perimeter": "two"}'
    [[ $output == *"belongs to the perimeter one"* ]]
    cmp before conf
    iconv -t UTF-16 before >conf
    run -1 configure '{"perimeter": "one"}'
    [[ $output == *"not encoded in UTF-8"* ]]
}

@test "lines that a person wrote stay, and the role removes only its own" {
    printf '%s\r\n' $'\xef\xbb\xbf# tcti = "old"' 'Coordinators = {"a:1",  # the {first}' '  "b:1"}' \
        'disk-directory = "/a#b"  # RAID' 'memory = 5' >conf
    configure '{"coordinators": ["c:1"], "disk-directory": "", "tcti": "x", "count": "3"}' '{"memory": 1, "swap": 0}'
    configure '{"coordinators": ["c:1"], "disk-directory": "", "tcti": "", "count": 3}' | jq -e .changed
    configure '{"coordinators": ["c:1"], "disk-directory": "", "tcti": "", "count": 3}' | jq -e '.changed == false'
    diff - conf <<'END'
# tcti = "old"
coordinators = {"c:1"}  # set by Ansible
disk-directory = "/a#b"  # RAID
memory = 5
count = 3  # set by Ansible
swap = 0
END
}

@test "a file that has the right values already is not written" {
    echo 'tcti = "x"' >conf
    configure '{"tcti": "x", "development": false}' | jq -e '.changed == false'
}

@test "a store cannot make a member write outside the directory of logins" {
    run -1 module tccp_logins "{\"directory\": \"$PWD/logins\", \"logins\": {\"../outside\": \"a:b\"}}"
    [[ $output == *"not a key id"* ]]
    [ ! -e outside ]
}

@test "a missing inventory is an error, and a misspelled variable gets a warning" {
    run -2 ansible-playbook -i missing.yml "$TOP_SRCDIR/ansible/site.yml" </dev/null
    [[ $output == *"Name your inventory"* ]]
    printf '%s\n' '[tccp_nodes]' 'n1 tccp_vm_memory_mb=1 tccp_uid=744' >inventory
    run -0 ansible-playbook -i inventory "$TOP_SRCDIR/ansible/check_inventory.yml" </dev/null
    [[ $output == *"are ignored: tccp_vm_memory_mb. See"* ]]
    [[ $output != *"a member must not"* ]]
}

@test "a member that is also a node, or keeps the backups, gets a warning" {
    printf '%s\n' '[tccp_members]' tc1 tc2 tc3 '[tccp_nodes]' tc1 n1 '[tccp_backup]' tc3 >inventory
    run -0 ansible-playbook -i inventory "$TOP_SRCDIR/ansible/check_inventory.yml" </dev/null
    [[ $output == *"a member must not be in tccp_nodes or tccp_backup: tc1, tc3."* ]]
}
