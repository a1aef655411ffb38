# The contents of the deb and rpm packages. Paths are relative to cmd/package.
name: troupe
version: ${VERSION}
arch: ${ARCH}
section: database
maintainer: The Troupe Authors
homepage: https://github.com/troupedb/troupe
license: Apache-2.0
description: |
  Distributed, Redis-compatible data store
  A cluster of any size appears to clients as a single Redis server. Commands,
  transactions and scripts are atomic, even if their keys are on several nodes.
contents:
  - {src: "${BINARY}", expand: true, dst: /usr/bin/troupe, file_info: {mode: 0755}}
  - {src: system/troupe.service, dst: /usr/lib/systemd/system/troupe.service, file_info: {mode: 0644}}
  - {src: ../../LICENSE, dst: /usr/share/doc/troupe/copyright, file_info: {mode: 0644}}
  - {src: ../../README.md, dst: /usr/share/doc/troupe/README.md, file_info: {mode: 0644}}
  - {src: ../../docs, dst: /usr/share/doc/troupe/docs, type: tree}
  # The troupe user owns the configuration, because CONFIG REWRITE replaces the file.
  - {type: dir, dst: /etc/troupe, file_info: {mode: 0750, owner: troupe, group: troupe}}
  - type: config|noreplace
    src: system/troupe.conf
    dst: /etc/troupe/troupe.conf
    file_info: {mode: 0640, owner: troupe, group: troupe}
  - {type: dir, dst: /var/lib/troupe, file_info: {mode: 0750, owner: troupe, group: troupe}}
scripts:
  preinstall: system/preinstall
  postinstall: system/postinstall
  preremove: system/preremove
  postremove: system/postremove
deb:
  predepends: [passwd]
overrides:
  rpm:
    depends: [/usr/sbin/useradd]
