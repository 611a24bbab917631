#!/usr/bin/env bats
# Every input of appliance/build either shows in an image's identity, or is harmless for a reason that
# appliance/README.md gives. closed_image.bats builds images with them. Each test can run alone.

# Prints the inputs for which the table has a class and an explanation.
classified() {
    awk -F '|' '$3 ~ /^ (Shown|Harmless) $/ && $4 ~ /[a-z]/ { print $2 }' "$TOP_SRCDIR/appliance/README.md" |
        grep -oE -- "$1" | sort -u
}

@test "each option of the build is shown or harmless" {
    diff <(classified '--[a-z-]+') \
        <(sed -n '/^options_read()/,/^}/p' "$TOP_SRCDIR/appliance/build" | grep -oE -- '--[a-z][a-z-]*' | sort -u)
}

# The scripts' own variables are in lower case. The names of the mirrors' variables are put together.
@test "each environment variable that the build reads is shown or harmless" {
    diff <(classified '[A-Z][A-Z_]+') <({
        grep -ohE '\$\{?[A-Z][A-Z_]+' "$TOP_SRCDIR"/appliance/{build,image/*.sh} | tr -d '$''{' |
            grep -vE '^(BASH_|PWD$)'
        "$TOP_SRCDIR/appliance/build" --help | grep -oE 'TCCP_[A-Z_]+'
    } | sort -u)
}
