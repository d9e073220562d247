# The image of one Rollcall member. Build it from the root of the repository, and try it:
#
#   docker build --file scripts/docker/Dockerfile --tag rollcall .
#   docker run --publish 127.0.0.1:7401:7401 --env ROLLCALL_ID=n1 --env ROLLCALL_MEMBERS=n1=http://127.0.0.1:7501 \
#     --env ROLLCALL_INSECURE=yes rollcall
#
# Every option is an environment variable: src/manual/options.md lists them.
#
# Debian and not Alpine: LevelDB's prebuilt binary exists for Debian's C library on every platform.

FROM node:26-bookworm-slim AS build
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json ./
COPY scripts/vite.program.config.ts scripts/vite.config.ts scripts/fill-code-cache.ts scripts/sbom.ts scripts/
COPY scripts/lib/licences.ts scripts/lib/manual.ts scripts/lib/
COPY src src
RUN npm run build && node scripts/sbom.ts "$(node --print process.versions.node)" > dist/sbom.cdx.json

FROM node:26-bookworm-slim AS dependencies
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --omit=dev --omit=optional --ignore-scripts --no-bin-links --no-audit --no-fund
COPY scripts/prune-libraries.ts scripts/
COPY scripts/lib/licences.ts scripts/lib/
RUN node scripts/prune-libraries.ts .

FROM node:26-bookworm-slim AS system
# Of Node, a member needs only the program: not npm, yarn and the headers. Its licence stays in /usr/local/LICENSE.
RUN find /usr/local/bin -mindepth 1 ! -name node -delete && \
    rm -rf /usr/local/lib/node_modules /usr/local/include /usr/local/share /opt/*
# A named volume takes over the owner of the folder that it is mounted on, so these must be there and belong to uid 1000.
RUN mkdir --mode=0700 /data /backups && chown 1000:1000 /data /backups

# One layer, so that what was removed takes no space.
FROM scratch
LABEL org.opencontainers.image.title="rollcall" \
      org.opencontainers.image.description="A Raft-replicated service registry: ask any member who is alive" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=system / /
WORKDIR /app
COPY package.json LICENSE ./
COPY --from=dependencies /build/node_modules node_modules
COPY --from=build /build/dist dist
COPY scripts/docker/rollcall /usr/local/bin/rollcall
USER 1000:1000
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    NODE_ENV=production \
    ROLLCALL_DATA=/data \
    ROLLCALL_LISTEN=0.0.0.0:7401 \
    ROLLCALL_PEER_LISTEN=0.0.0.0:7501 \
    ROLLCALL_LOG_FORMAT=json \
    ROLLCALL_SERVER=127.0.0.1:7401
VOLUME /data
EXPOSE 7401 7501
# The member hands leadership over, finishes its requests and ends, within 10 s.
STOPSIGNAL SIGTERM
# Starting Node for the check takes seconds on a busy machine, and a member that is only busy must not count as ill.
HEALTHCHECK --interval=5s --timeout=15s --start-period=15s --retries=3 CMD ["rollcall", "check", "ready"]
# `rollcall` execs, so the member is process 1 and hears the signal itself. It starts no processes, so nothing has to be reaped.
ENTRYPOINT ["rollcall"]
CMD ["serve"]
