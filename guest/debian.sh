# Makes Debian root file systems from the mirror that this machine uses. Sourced by bash.
# shellcheck shell=bash

# debian_bootstrap SUITE DIRECTORY [OPTION OF MMDEBSTRAP...]: needs root.
debian_bootstrap()
{
    local mirror

    # shellcheck disable=SC2016  # apt's own variables
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Component: main' 'Identifier: Packages' |
        sed -n 1p)
    if [ -z "$mirror" ]; then
        echo "apt knows no source of Debian's packages: run apt-get update" >&2
        return 1
    fi
    # A test with a network of its own reaches the mirror only through the machine's network. The descriptors are closed
    # because mmdebstrap passes one of its own to dash, which accepts only numbers below 10.
    ${TCCP_OUTER_NETWORK:+nsenter "--net=$TCCP_OUTER_NETWORK"} mmdebstrap --mode=root --aptopt='Acquire::Retries "8"' \
        --aptopt='Acquire::Check-Valid-Until "false"' --aptopt='Acquire::Languages "none"' "${@:3}" \
        "$1" "$2" "deb $mirror $1 main" 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&-
}
