#!/usr/bin/env bash
# The platform of the suite `machines`: a minimal Debian, from which debian.py boots containers with their own systemd.
#   tests/platforms/debian.sh install | up | run COMMAND... | down
set -euo pipefail

readonly HERE=${BASH_SOURCE[0]%/*}
# What a cloud's image of Debian has, and the packages that the guide installs: the machines have no route to a mirror.
readonly PACKAGES=systemd,systemd-sysv,dbus,openssh-server,ca-certificates,curl,openssl,systemd-timesyncd,nginx
readonly CACHE=${XDG_CACHE_HOME:-$HOME/.cache}/millrace
IMAGE=$CACHE/debian-$(cksum <<<"$PACKAGES" | cut -d' ' -f1)
readonly IMAGE

# Prints the cgroups for the machines: below the caller's own, in each hierarchy that systemd manages.
groups() {
    local kind own root
    while IFS=: read -r _ kind own; do
        case $kind in
            name=systemd) root=/sys/fs/cgroup/systemd ;;
            '') root=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || continue ;;
            *) continue ;;
        esac
        echo "$root${own%/}/millrace-machines"
    done </proc/self/cgroup
}

install_all() {
    "$HERE/machines.sh" install
    command -v weed >/dev/null || "$HERE/../../scripts/setup" --tests
    if ! type mmdebstrap systemd-nspawn ssh objdump >/dev/null 2>&1; then
        apt-get -qq update
        apt-get -qq -y --no-install-recommends install mmdebstrap systemd-container openssh-client binutils
    fi
    [[ ! -d $IMAGE ]] || return 0

    # The image has this machine's release, so the binary finds the glibc that it was built for.
    local release
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    mkdir -p "$CACHE"
    rm -rf --one-file-system "$IMAGE.new"
    mmdebstrap --variant=apt --include="$PACKAGES" "$release" "$IMAGE.new"
    systemctl --quiet --root="$IMAGE.new" disable nginx
    mv "$IMAGE.new" "$IMAGE"
}

case ${1:-} in
    install) install_all ;;
    up) groups | xargs mkdir -p ;;
    run)
        shift
        DEBIAN_IMAGE=$IMAGE DEBIAN_CGROUPS=$(groups) exec "$HERE/machines.sh" run "$@"
        ;;
    # The machines have ended with the namespaces of `run`.
    down) for group in $(groups); do [[ ! -d $group ]] || find "$group" -depth -type d -delete; done ;;
    *) sed -n '2,3s/^# //p' "$0" >&2; exit 2 ;;
esac
