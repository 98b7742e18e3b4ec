#!/bin/bash
# `cmake --install --prefix` writes nothing outside the prefix, and the installed programs run the README's workflow. DESTDIR
# catches any stray file. `tools/check install` repeats this as an unprivileged user, and installs the Debian package.
#   install.sh CLUSTERD CLUSTERCTL BUILD CMAKE
build=$3 cmake=$4
. "$(dirname "$0")/../lib/node.sh"

install_into() { DESTDIR=$work/root "$cmake" --install "$build" --prefix "$1" >"$work/node.log" 2>&1 || fail "cannot install into $1"; }

install_into "/my prefix"
same "nothing is written outside the prefix" "$(ls "$work/root")" "my prefix"
configuration="$work/root/my prefix/etc/clusterd/clusterd.conf"
cmp "$configuration" "$here/../../../packaging/clusterd.conf" || fail "the configuration is not installed"
echo 'name = "edited"' >"$configuration"
install_into "/my prefix"
same "a second installation keeps the configuration" "$(cat "$configuration")" 'name = "edited"'
bash "$here/../../install/readme_workflow.sh" "$work/root/my prefix/bin" || fail "the README's workflow does not run"
ok "the README's workflow runs"

install_into /usr
same "a system-wide installation is configured in /etc" "$(ls "$work/root/etc/clusterd")" clusterd.conf
finish
