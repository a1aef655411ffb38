# The binaries, archives, debs and rpms of a release. The script `release` runs GoReleaser with this file and sets the
# environment variables. Paths are relative to the repository's root.
#
# Every file gets the commit's time and an explicit mode and owner, because two builds of a commit must be identical.
version: 2
project_name: troupe
dist: dist/goreleaser
snapshot: {version_template: "{{ .Env.VERSION }}"}
checksum: {disable: true} # The script adds more files, and then computes the checksums of all.

builds:
  - main: ./cmd/troupe
    env: [CGO_ENABLED=0]
    targets: [linux_amd64_v1, linux_arm64_v8.0, darwin_amd64_v1, darwin_arm64_v8.0]
    flags: [-trimpath, -buildvcs=true]
    ldflags: [-s]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - name_template: "troupe_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    builds_info: {mode: 0755, owner: root, group: root, mtime: "{{ .CommitDate }}"}
    files:
      - {src: LICENSE, info: &document {mode: 0644, owner: root, group: root, mtime: "{{ .CommitDate }}"}}
      - {src: README.md, info: *document}
      - {src: dist/THIRD_PARTY_LICENSES, strip_parent: true, info: *document}

nfpms:
  - formats: [deb, rpm]
    file_name_template: "troupe_{{ .Version }}_{{ .Arch }}"
    section: database
    maintainer: The Troupe Authors
    homepage: https://github.com/troupedb/troupe
    license: Apache-2.0
    description: |
      Distributed, Redis-compatible data store
      A cluster of any size appears to clients as a single Redis server. Commands,
      transactions and scripts are atomic, even if their keys are on several nodes.
    mtime: "{{ .CommitDate }}"
    contents:
      - src: cmd/package/system/troupe.service
        dst: /usr/lib/systemd/system/troupe.service
        file_info: &readable {mode: 0644}
      - {src: LICENSE, dst: /usr/share/doc/troupe/copyright, file_info: *readable}
      - {src: dist/THIRD_PARTY_LICENSES, dst: /usr/share/doc/troupe/THIRD_PARTY_LICENSES, file_info: *readable}
      - {src: README.md, dst: /usr/share/doc/troupe/README.md, file_info: *readable}
      - {src: docs, dst: /usr/share/doc/troupe/docs, type: tree}
      # The troupe user owns the configuration, because CONFIG REWRITE replaces the file.
      - {type: dir, dst: /etc/troupe, file_info: {mode: 0750, owner: troupe, group: troupe}}
      - type: config|noreplace
        src: cmd/package/system/troupe.conf
        dst: /etc/troupe/troupe.conf
        file_info: {mode: 0640, owner: troupe, group: troupe}
      - {type: dir, dst: /var/lib/troupe, file_info: {mode: 0750, owner: troupe, group: troupe}}
    scripts:
      preinstall: cmd/package/system/preinstall
      postinstall: cmd/package/system/postinstall
      preremove: cmd/package/system/preremove
      postremove: cmd/package/system/postremove
    deb:
      predepends: [passwd]
    rpm:
      buildhost: localhost
    overrides:
      rpm:
        dependencies: [/usr/sbin/useradd]
