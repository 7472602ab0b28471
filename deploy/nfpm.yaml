# The deb and rpm packages: see https://nfpm.goreleaser.com/configuration. deploy/release sets the variables.
name: meshd
arch: ${ARCH}
version: ${PACKAGE_VERSION}
section: admin
maintainer: The meshd project
description: |
  Distributes container images from host to host.
  Every host pulls through its own meshd. The nodes exchange pieces of layers,
  so that a layer leaves the registry once.
homepage: https://github.com/meshd-project/meshd
license: Apache-2.0

contents:
  - src: ${FILES}/meshd
    dst: /usr/bin/meshd
    expand: true
  - src: ${FILES}/meshd.service
    dst: /usr/lib/systemd/system/meshd.service
    expand: true
  - src: ${FILES}/meshd.timer
    dst: /usr/lib/systemd/system/meshd.timer
    expand: true
  - src: ${FILES}/meshd-certificates.service
    dst: /usr/lib/systemd/system/meshd-certificates.service
    expand: true
  - src: ${FILES}/meshd-certificates.timer
    dst: /usr/lib/systemd/system/meshd-certificates.timer
    expand: true
  - src: ../meshd-certificates.timer # so that it also runs where meshd is disabled
    dst: /usr/lib/systemd/system/timers.target.wants/meshd-certificates.timer
    type: symlink
  - src: ${FILES}/meshd.1
    dst: /usr/share/man/man1/meshd.1
    expand: true
  - src: deploy/meshd.yaml
    dst: /etc/meshd/meshd.yaml
    type: config|noreplace
  - src: deploy/completion/meshd.bash
    dst: /usr/share/bash-completion/completions/meshd
  - src: deploy/completion/_meshd
    dst: /usr/share/zsh/vendor-completions/_meshd
    packager: deb
  - src: deploy/completion/_meshd
    dst: /usr/share/zsh/site-functions/_meshd
    packager: rpm
  - src: deploy/completion/meshd.fish
    dst: /usr/share/fish/vendor_completions.d/meshd.fish
  - src: LICENSE
    dst: /usr/share/doc/meshd/copyright
  - src: ${FILES}/docs
    dst: /usr/share/doc/meshd
    type: tree
    expand: true
  - src: ${FILES}/ansible
    dst: /usr/share/doc/meshd/ansible
    type: tree
    expand: true
  - src: ${FILES}/monitoring
    dst: /usr/share/meshd/monitoring
    type: tree
    expand: true

scripts:
  postinstall: deploy/package/postinstall
  preremove: deploy/package/preremove
  postremove: deploy/package/postremove

overrides:
  deb:
    depends: [passwd]
    recommends: [ca-certificates, pigz, isal] # docker and containerd unpack faster with the last two
  rpm:
    depends: [shadow-utils]
    recommends: [ca-certificates, pigz, isa-l-tools]
