# A kubelet takes its machine for its own: it changes kernel settings, cgroups, mounts and the firewall.
# These functions give it private ones. Never start a kubelet without them.

controllers=(cpu cpuacct cpuset memory devices freezer blkio pids systemd)
# When the first process of these namespaces exits, all others die.
namespaces=(--mount --net --pid --cgroup --uts --ipc --kill-child --mount-proc)

why_not_confinable() {
  local each
  if [ "$(id -u)" != 0 ]; then echo "it needs root" && return; fi
  for each in "${controllers[@]}"; do
    if ! grep -Eqs "^[0-9]+:(name=)?$each:" /proc/self/cgroup || [ ! -w "$(own_cgroup "$each")" ]; then
      echo "$each has no writable hierarchy of cgroup v1" && return
    fi
  done
  unshare "${namespaces[@]}" true 2>/dev/null || echo "namespaces are not permitted"
}

own_cgroup() {
  echo "/sys/fs/cgroup/$1$(grep -E "^[0-9]+:(name=)?$1:" /proc/self/cgroup | cut -d: -f3)"
}

# The cgroup $1 is below the present one in each hierarchy, so the limits of this process still hold.
make_cgroup() {
  local each
  for each in "${controllers[@]}"; do mkdir -p "$(own_cgroup "$each")/$1" || return; done
  for each in cpus mems; do
    cat "$(own_cgroup cpuset)/cpuset.$each" >"$(own_cgroup cpuset)/$1/cpuset.$each" || return
  done
}

enter_cgroup() {
  local each
  for each in "${controllers[@]}"; do echo $BASHPID >"$(own_cgroup "$each")/$1/cgroup.procs"; done
}

# A cgroup is busy until its killed processes have gone.
remove_cgroup() {
  local each directory end=$((SECONDS + 60))
  for each in "${controllers[@]}"; do
    directory=$(own_cgroup "$each")/$1
    while [ -d "$directory" ] && ! find "$directory" -depth -type d -delete 2>/dev/null; do
      if ((SECONDS > end)); then echo "$directory cannot be removed" >&2 && break; fi
      sleep 0.5
    done
  done
}

# The first process of new namespaces calls this. $1 gets what is written to /var/lib and /var/log.
confine() {
  local each file
  [ $$ = 1 ] || { echo "this script needs namespaces of its own: run .ci/kubernetes" >&2 && exit 1; }
  mount -t tmpfs none /run
  for each in lib log; do
    mkdir -p "$1/$each"
    mount --bind "$1/$each" "/var/$each"
  done

  # Hierarchies that are mounted anew have the cgroup of this process as their root.
  umount -R /sys
  mount -t sysfs -o ro none /sys
  mount -t tmpfs none /sys/fs/cgroup
  for each in "${controllers[@]}"; do
    mkdir "/sys/fs/cgroup/$each"
    mount -t cgroup -o "${each/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$each"
  done

  # Only the settings of the private network stay writable.
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  [ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger
  mount --bind /dev/null /dev/kmsg

  # With protectKernelDefaults, the kubelet writes none of these values, but insists on reading them.
  for each in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1; do
    file=/run/$(basename "${each%=*}")
    echo "${each#*=}" >"$file"
    mount --bind -o ro "$file" "/proc/sys/${each%=*}"
  done
}
