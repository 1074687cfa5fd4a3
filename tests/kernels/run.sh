#!/usr/bin/env bash
# run.sh SUITE VERSION TRANSPORT CASES PROGRAM...: boots the kernel of a Debian release in an
# emulator, and runs guest.sh there, which explains the next three arguments.
#
# The guest has no disk or network device. Its initramfs holds BusyBox, the programs and their
# libraries. The kernel comes from this machine's Debian mirror, and is cached but not installed.
# None of this needs root or KVM.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
here=$(dirname "$0")
suite=$1 guest_arguments="$2 $3 $4"
kernel=${XDG_CACHE_HOME:-$HOME/.cache}/henge/kernels/$suite
work=$(mktemp -d)
root=$work/root
trap 'rm -rf "$work"' EXIT

skip() {
    echo "skipped: needs $1"
    exit 77
}

# A private configuration leaves the machine's package lists alone, and omits its hooks for them.
configure_apt() { # MIRROR
    mkdir -p "$work/lists/partial"
    echo "deb [arch=amd64 signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $1 $suite main" \
        >"$work/sources.list"
    cat >"$work/apt.conf" <<END
Dir::Etc::SourceList "$work/sources.list";
Dir::Etc::SourceParts "-";
Dir::State::Lists "$work/lists";
Dir::State::status "/dev/null";
Dir::Cache "$work";
Acquire::Languages "none";
Acquire::Retries "3";
#clear APT::Update;
END
    # When run by root, apt downloads as an unprivileged user.
    chmod 755 "$work"
    mkdir "$work/download"
    [ $UID -ne 0 ] || chown _apt "$work/download"
}

download_kernel() {
    local mirror package options=(-qq -c "$work/apt.conf")
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p) || true
    [ -n "$mirror" ] || skip "a mirror of Debian $suite"
    configure_apt "$mirror"
    apt-get "${options[@]}" update --error-on=any || skip "a mirror of Debian $suite"
    package=$(apt-cache "${options[@]}" depends linux-image-cloud-amd64 |
        sed -n 's/.*Depends: \(linux-image-\)/\1/p')
    env -C "$work/download" apt-get "${options[@]}" download "$package"
    dpkg-deb --extract "$work"/download/*.deb "$work/package"
    install -D -m 644 "$work"/package/boot/vmlinuz-* "$kernel.$$"
    mv "$kernel.$$" "$kernel"
}

build_initramfs() { # PROGRAM...
    local loaded
    mkdir -p "$root"/{bin,dev,lib64,proc,sys,tmp}
    cp "$here/guest.sh" "$root/init"
    cp "$@" "$root/bin"
    # ldd does not list the libraries that are loaded at run time, and fails for a static BusyBox.
    # If a library is installed twice, the loader takes the first.
    mapfile -t loaded < <(ldconfig -p | awk '/lib(gcrypt|gcc_s)[.]so[.].*x86-64/ && !seen[$1]++ { print $NF }')
    { ldd "$@" "${loaded[@]}" 2>/dev/null || true; } | sed -n 's|^[^/]*\(/.*\) (0x.*|\1|p' | sort -u |
        xargs -I {} cp -f {} "$root/lib64"
    cp -f "${loaded[@]}" "$root/lib64"
    (cd "$root" && find . | busybox cpio -o -H newc -R 0:0) >"$work/initramfs"
}

# With -icount, the guest's clock advances by the instructions that it executes, and skips idle
# time. So its timeouts do not depend on how busy this machine is.
boot() {
    local tuning="mitigations=off cryptomgr.notests norandmaps" # these only speed up emulation
    qemu-system-x86_64 -nodefaults -nic none -display none -no-reboot -serial stdio \
        -accel tcg -icount shift=2,sleep=off -cpu Westmere,+rdrand -m 1024 \
        -kernel "$kernel" -initrd "$work/initramfs" \
        -append "console=ttyS0 quiet panic=-1 $tuning LD_LIBRARY_PATH=/lib64 -- $guest_arguments" </dev/null
}

[ "$(uname -m)" = x86_64 ] || skip x86-64
for program in qemu-system-x86_64 busybox; do
    command -v $program >/dev/null || skip "the program $program"
done
[ -s "$kernel" ] || download_kernel
build_initramfs "$(command -v busybox)" "${@:5}"
boot | tee "$work/console"
grep -q '^guest: passed' "$work/console"
