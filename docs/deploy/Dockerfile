# docker build -f docs/deploy/Dockerfile -t cairn .
# docker run -d --name cairn --stop-timeout 45 -p 127.0.0.1:8001:8001 -e CAIRN_INSECURE=true -v cairn:/var/lib/cairn cairn

FROM debian:12 AS build
WORKDIR /src
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY tools/dev/compilers.sh tools/dev/packages.sh tools/dev/
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates
RUN bash -c '. tools/dev/compilers.sh && install_compilers'
RUN bash -c '. tools/dev/packages.sh && install_packages "${build_packages[@]}" "${optional_packages[@]}" "${etcd_packages[@]}"'
COPY . .
RUN cmake --preset release -DCAIRN_TESTS=OFF
RUN cmake --build build/release
RUN cpack --config build/release/CPackConfig.cmake

FROM debian:12-slim
# The same numbers in every image: they own what is in the volumes.
RUN groupadd --system --gid 900 cairn && useradd --system --uid 900 --gid cairn --home-dir /var/lib/cairn cairn
COPY --from=build /src/build/release/packages/cairn_*.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/cairn_*.deb && rm -rf /var/lib/apt/lists/* /tmp/cairn_*.deb
RUN install -d -o cairn -g cairn -m 0700 /var/lib/cairn
USER cairn
WORKDIR /var/lib/cairn
VOLUME /var/lib/cairn
EXPOSE 8001 7001 9001
ENV CAIRN_FALLBACK_DATA_DIR=/var/lib/cairn CAIRN_HTTP=0.0.0.0:8001
# It needs no token. With TLS it reads CAIRN_ENDPOINTS and CAIRN_CA: see docs/deploying.md.
HEALTHCHECK --interval=10s --timeout=5s --start-period=1h CMD ["kvctl", "health", "--live", "--timeout", "3s"]
ENTRYPOINT ["kvd"]
