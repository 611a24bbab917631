# Writes an image's bill of materials in SPDX 2.3. appliance/build passes the variables, and the paths of --add as
# positional arguments.

def lines: split("\n") | map(rtrimstr("\r") | select(. != "" and (startswith("#") | not)));
def among($list): . as $item | any($list[]; . == $item);
def id: "SPDXRef-deb-" + (.name | split("+") | join("p"));
def relation($from; $type; $to): {spdxElementId: $from, relationshipType: $type, relatedSpdxElement: $to};

def debian_package: {
    SPDXID: id,
    name,
    versionInfo: .version,
    supplier: "Organization: Debian",
    # Any mirror has the file under this path, and the checksum identifies it.
    downloadLocation: "NOASSERTION",
    packageFileName: .path,
    filesAnalyzed: false,
    checksums: [{algorithm: "SHA256", checksumValue: .sha256}],
    externalRefs: [{
        referenceCategory: "PACKAGE-MANAGER",
        referenceType: "purl",
        referenceLocator: ("pkg:deb/debian/\(.name | @uri)@\(.version | @uri)"
            + "?arch=\(.path | rtrimstr(".deb") | split("_")[-1])&distro=debian-13")
    }],
    # Debian's security tracker goes by the source package.
    sourceInfo: "built package from: \(.path | split("/")[-2])"
};

def own_package($id; $name):
    {SPDXID: $id, name: $name, versionInfo: $version, downloadLocation: "NOASSERTION", filesAnalyzed: false};

($sets | split(" ")) as $used
| ($contained | lines) as $names
| ($lock | lines | map(split(" ") | {
    sets: (.[0] | split(",") | map(select(among($used)))),
    name: .[1], version: .[2], sha256: .[3], archive: .[4], path: .[5]
})) as $pins
| ($pins | map(select(.name | among($names)))) as $contents
| ($pins | map(select(any(.sets[]; among(["tools", "compiler"]))))) as $tools
| ($tools | map(select(.name == "libc6-dev" or (.name == "libraft-dev" and $role == "member")))) as $static
| {
    spdxVersion: "SPDX-2.3",
    dataLicense: "CC0-1.0",
    SPDXID: "SPDXRef-DOCUMENT",
    name: "\($name)-\($version)",
    documentNamespace: "https://spdx.org/spdxdocs/\($name)-\($digest)",
    creationInfo: {created: ($time | todate), creators: ["Tool: tccp-appliance-build"]},
    packages: [
        own_package("SPDXRef-image"; $name) + {
            comment: (["Authenticode SHA-256: \($digest)", "Added by an option: \($ARGS.positional[])"] | join("\n"))
        },
        own_package("SPDXRef-tccp"; "tccp") + {
            sourceInfo: (if "compiler" | among($used) then "Compiled with the pinned toolchain."
                else "Taken from a build directory. Its toolchain and static libraries are unknown." end)
        },
        ($contents + $tools | unique_by(.name)[] | debian_package)
    ],
    relationships: [
        relation("SPDXRef-DOCUMENT"; "DESCRIBES"; "SPDXRef-image"),
        relation("SPDXRef-image"; "CONTAINS"; "SPDXRef-tccp", ($contents[] | id)),
        relation("SPDXRef-tccp"; "STATIC_LINK"; $static[] | id),
        relation($tools[] | id; "BUILD_TOOL_OF"; "SPDXRef-image")
    ]
}
