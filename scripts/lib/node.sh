# The scripts source this file. It checks the machine's Node, installs the dependencies if needed, and sets ROOT.
# Messages go to stderr, because stdout belongs to the script.

ROOT="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd -P)"

rollcall_fail() {
  printf '%s: %s\n' "${0##*/}" "$1" >&2
  exit 1
}

# rollcall_need COMMAND: ends the script with an error if COMMAND is missing.
rollcall_need() {
  command -v "$1" >/dev/null 2>&1 || rollcall_fail "$1 is missing on this machine. Install it and try again."
}

# npm writes this file last, so it is missing after an interrupted installation.
rollcall_is_installed() {
  local written="$ROOT/node_modules/.package-lock.json"
  [ -f "$written" ] && ! [ "$ROOT/package-lock.json" -nt "$written" ]
}

# Only one script installs at a time: the one that creates the lock folder. The others wait. The folder contains the
# owner's pid, so that a lock whose owner has died can be removed.
rollcall_install() {
  local lock="$ROOT/.install-lock" owner waited=0
  until mkdir "$lock" 2>/dev/null; do
    [ -w "$ROOT" ] || rollcall_fail "cannot write to $ROOT, where the dependencies would be installed."
    owner="$(cat "$lock/pid" 2>/dev/null || true)"
    if [ -n "$owner" ] && ! kill -0 "$owner" 2>/dev/null; then
      # Several scripts may see that the owner is dead. Renaming is atomic, so only one of them gets the folder. If it
      # belongs to a new owner by then, it is put back.
      if mv "$lock" "$lock.$$" 2>/dev/null; then
        if [ "$(cat "$lock.$$/pid" 2>/dev/null || true)" = "$owner" ]; then rm -rf "$lock.$$"; else mv "$lock.$$" "$lock"; fi
      fi
      continue
    fi
    [ "$waited" -eq 0 ] && printf 'Waiting for another script that is installing the dependencies ...\n' >&2
    waited=$((waited + 1))
    [ "$waited" -le 3000 ] || rollcall_fail "$lock has been there for 10 minutes. If no installation is running, remove it."
    sleep 0.2
  done
  printf '%s\n' "$$" >"$lock/pid"
  trap 'rm -rf "$ROOT/.install-lock"' EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM

  if ! rollcall_is_installed; then
    rollcall_need npm
    # npm would empty the folder that the link points to.
    [ ! -L "$ROOT/node_modules" ] || rollcall_fail "node_modules is a link and does not match package-lock.json. Remove the link and try again."
    printf 'Installing the dependencies (npm ci, once, about half a minute) ...\n' >&2
    local output
    # During `npm install --global` of this package, npm's scripts inherit that setting, which `npm ci` refuses.
    if ! output="$(cd "$ROOT" && npm ci --global=false --ignore-scripts --no-audit --no-fund --loglevel=error </dev/null 2>&1)"; then
      printf '%s\n' "$output" >&2
      rollcall_fail "npm could not install the dependencies. Its output is above."
    fi
  fi
  rm -rf "$lock"
  trap - EXIT INT TERM
}

# npm puts this folder first in PATH. Until the dependencies are installed again, it can hold the Node of another commit.
rollcall_bin="$ROOT/node_modules/.bin"
PATH="${PATH//"$rollcall_bin:"/}"

rollcall_node="$(node --version 2>/dev/null)" || rollcall_fail "needs Node 26 or newer, and this machine has no Node that runs."
rollcall_major="${rollcall_node%%.*}"
[ "${rollcall_major#v}" -ge 26 ] || rollcall_fail "needs Node 26 or newer, and this is ${rollcall_node#v}."

rollcall_is_installed || rollcall_install
export PATH="$rollcall_bin:$PATH"
