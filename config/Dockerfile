# The sidecar as an image: docker build --file config/Dockerfile --tag sessioncast .
# How it is used: compose.yaml, kubernetes.yaml and CONTAINERS.md beside this file.

FROM node:24-slim AS package
WORKDIR /package
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts
COPY tsconfig.json CHANGELOG.md LICENSE README.md ./
COPY bin bin
COPY config config
COPY src src
RUN npm pack

FROM node:24-slim
# wasmoon runs the Lua scripts of Redis clients, and ioredis talks to a backing store.
RUN --mount=from=package,source=/package,target=/package \
    npm install --global /package/sessioncast-*.tgz wasmoon@1.16.0 ioredis@6
# Where sidecar and apps look for the socket by themselves. A volume that is mounted here for the
# first time has the same owner.
RUN install --directory --owner=node --group=node --mode=0750 /run/sessioncast
USER 1000:1000
ENTRYPOINT ["sessioncast"]
CMD ["start"]
