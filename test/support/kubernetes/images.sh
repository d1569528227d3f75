# Writes the cluster's images to $1/images.tar, without a registry or an engine. A sidecar's image
# repeats the last stage of its Dockerfile, on a stand-in for the base image that has little but Node.
set -euo pipefail
checkout=$PWD
work=$1
export npm_config_audit=false npm_config_fund=false npm_config_loglevel=error
rm -rf "$work/build" && mkdir -p "$work/build/archive" && cd "$work/build"
entries=()

layer() { tar -cf "archive/$1.tar" -C "$1" . && sha256sum "archive/$1.tar" | cut -d' ' -f1 >"$1.sum"; }

# The arguments are the name, the fields of the configuration, and the layers.
image() {
  local file=${1/:/-}.json sums=() files=() each IFS=,
  for each in "${@:3}"; do sums+=("\"sha256:$(cat "$each.sum")\"") files+=("\"$each.tar\""); done
  echo "{\"architecture\":\"$(dpkg --print-architecture)\",\"os\":\"linux\",\"config\":{$2},
    \"rootfs\":{\"type\":\"layers\",\"diff_ids\":[${sums[*]}]}}" >"archive/$file"
  entries+=("{\"Config\":\"$file\",\"RepoTags\":[\"registry.example/$1\"],\"Layers\":[${files[*]}]}")
}

# The arguments are the tag and a built checkout. The copy has no scripts, or npm would build again.
sidecar() {
  local root=sidecar-$1 stage
  stage=$(tac "$2/config/Dockerfile" | sed '/^FROM /q')
  said() { sed -n "s|^$1 ||p" <<<"$stage"; }
  mkdir "package-$1"
  tar -c -C "$2" package.json bin config src dist/{cjs,programs,src} | tar -x -C "package-$1"
  (cd "package-$1" && npm pkg delete scripts && npm pack)
  npm install --global --prefix "$root/usr/local" "./package-$1"/*.tgz $(said 'RUN npm install .*tgz')
  install -d -o 1000 -g 1000 -m 750 "$root"/{run,etc,var/lib}/sessioncast
  layer "$root"
  image "sessioncast:$1" "\"Entrypoint\":$(said ENTRYPOINT),\"Cmd\":$(said CMD),\"User\":\"$(said USER)\",
    \"Env\":[$(printf '"%s",' $(said ENV))$path]" base "$root"
}

path='"PATH=/usr/local/bin:/usr/bin:/bin"'
programs=(/usr/bin/env /bin/sleep)
install -D "$work/node/bin/node" base/usr/local/bin/node
libraries=$(ldd "${programs[@]}" base/usr/local/bin/node)
for file in "${programs[@]}" $(grep -oP '^\s+\K/\S+' <<<"$libraries" | sort -u); do
  install -D "$file" "base$file"
done
# The image has no ld.so.cache, so its loader would miss a library in a folder that only this host names.
grep -oP '=> \K/\S+' <<<"$libraries" | sort -u | xargs install -D -t base/usr/lib
install -d -m 1777 base/tmp
install -D -m 644 <(echo node:x:1000:1000::/home/node:) base/etc/passwd
echo 'hosts: files dns' >base/etc/nsswitch.conf
layer base
image pause:1 '"Entrypoint":["/bin/sleep","infinity"],"User":"65535:65535"' base

# The arguments are a version and its commit. Tests find its files in $work/VERSION.
release() {
  if [ ! -d "$work/$1/dist/programs" ]; then
    mkdir -p "$work/$1"
    git -C "$checkout" archive "$2" . ':!test' | tar -x -C "$work/$1"
    ln -sfn "$checkout/node_modules" "$work/$1/node_modules"
    # The types of an old release need not fit today's compiler and packages.
    sed -i 's/"compilerOptions": {/& "noCheck": true,/' "$work/$1/tsconfig.json"
    (cd "$work/$1" && npm run build)
  fi
  sidecar "$1" "$work/$1"
}

release 0.12.0 ddabab16
sidecar 1 "$checkout"

# deaf.mjs is the README's app, with a logout and with patience for a slow machine. app.mjs also handles
# SIGTERM. plain.mjs and redis.mjs are the site before it has a sidecar.
mkdir -p shop/app
(
  cd shop/app && echo {} >package.json
  npm install ../../package-1/*.tgz \
    $(for name in express express-session connect-redis redis; do node -p "'$name@' + require('$checkout/node_modules/$name/package.json').version"; done)
  awk '/^```js/ { found = 1; next } found && /^```/ { exit } found' "$checkout/README.md" |
    sed 's|SessioncastStore()|SessioncastStore({ timeoutMs: 30_000 })|' |
    sed '/^app.listen/i app.get("/logout", ({ session }, response) => session.destroy((error) => response.send(error ? "failed" : "bye")));' >deaf.mjs
  sed 's|^app.listen.*|const server = &\nprocess.on("SIGTERM", () => { server.close(() => process.exit()); setInterval(() => server.closeIdleConnections(), 100); });|' deaf.mjs >app.mjs
  sed 's|new SessioncastStore.*|undefined;|; s|store.consistent||' app.mjs >plain.mjs
  sed '1i import { RedisStore } from "connect-redis"; import { createClient } from "redis";
    s|store = undefined|store = new RedisStore({ client: await createClient({ url: process.env.REDIS_URL }).connect() })|' plain.mjs >redis.mjs
)
layer shop
image shop:1 '"Cmd":["node","app.mjs"],"WorkingDir":"/app","User":"1001:1001","Env":['"$path]" base shop

(IFS=, && echo "[${entries[*]}]") >archive/manifest.json
(cd archive && tar -cf "$work/images.tar" -- *)
