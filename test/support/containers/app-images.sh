# Builds the images of the apps that stand for the reader's own, with the engine $1. Each app counts
# visits, and has /logout. .ci/containers runs this, since its tests reach no registry.
set -euo pipefail
engine=$1
checkout=$PWD
apps=$CONTAINERS_WORK/apps
rm -rf "$apps" && mkdir -p "$apps"/{node/vendor,php} && cd "$apps"

# The arguments are a name and a folder. The standard input has the Dockerfile after its first line.
image() {
  { echo FROM node:26-slim && cat; } >"$2/Dockerfile"
  "$engine" build --tag "sessioncast-test:$1" "$2"
}
debian='RUN mkdir -p /usr/share/man/man1 && apt-get update -qq && apt-get install -qq --no-install-recommends'
block() { awk -v start="\`\`\`$1" '/^```$/ && found { exit } found; $0 == start { found = 1 }' "$checkout/$2"; }

"$engine" run --rm --network none --ulimit nofile=4096:4096 --ulimit nproc=4096:4096 \
  ${CONTAINERS_CGROUP:+--cgroup-parent "$CONTAINERS_CGROUP"} --entrypoint sh sessioncast-test:new \
  -c 'cat /opt/sessioncast-*.tgz' >node/vendor/sessioncast-new.tgz
block js README.md | sed 's|SessioncastStore()|SessioncastStore({ timeoutMs: 30_000 })|' >node/server.js
cat >>node/server.js <<'END'
app.get("/logout", ({ session }, response) => session.destroy((error) => response.send(error ? "failed" : "bye")));
process.on("SIGTERM", () => process.exit());
END
echo '{ "type": "module" }' >node/package.json
node_app='WORKDIR /app
COPY . .
RUN npm install express express-session ./vendor/*.tgz
ENV SESSION_SECRET=only-for-the-test
CMD ["node", "server.js"]'
image node node <<<"$node_app"
image alone node <<<"$node_app
$(block dockerfile config/manual/containers.md)"

cp "$checkout"/config/{php-prepend.php,examples/php/*} php
sed -i '/^session_start/a if ($_SERVER["REQUEST_URI"] === "/logout") exit(session_destroy() ? "bye" : "failed");' php/index.php
# Each user can have a worker, so that one who waits for a lock on a slow machine holds up no other.
printf '%s\n' '[global]' error_log=/tmp/fpm.log '[www]' listen=9000 pm=static pm.max_children=48 >php/fpm.conf
image php php <<END
$debian php-fpm php-redis
COPY index.php /var/www/html/
COPY php-prepend.php /usr/share/sessioncast/
COPY php.ini fpm.conf /etc/
CMD exec /usr/sbin/php-fpm* --nodaemonize --force-stderr --php-ini /etc/php.ini --fpm-config /etc/fpm.conf
END

cp -r "$checkout/config/examples/spring-boot" spring
sed -i '/@GetMapping/i @GetMapping("/logout") String logout(HttpSession session) { session.invalidate(); return "bye"; }' \
  spring/src/main/java/shop/App.java
mvn -q -B -f spring package
# Debian's Java is too old for the example, so the image gets the one that has built it.
jlink_path=$(dirname "$(realpath "$(command -v javac)")")/jlink
"$jlink_path" --add-modules java.se,jdk.unsupported,jdk.net,jdk.management --output spring/java
image spring spring <<END
COPY java /opt/java
COPY target/app.jar /
CMD ["/opt/java/bin/java", "-XX:TieredStopAtLevel=1", "-jar", "/app.jar"]
END
