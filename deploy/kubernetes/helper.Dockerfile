# The image of coup's helpers, for --helper-image. The build context is a directory with a static Linux build of coup
# for each architecture, named as `make linux` names it: coup-linux-amd64, coup-linux-arm64.
#
#   make linux GOARCH=amd64 && make linux GOARCH=arm64
#   docker buildx build --platform linux/amd64,linux/arm64 --file deploy/kubernetes/helper.Dockerfile \
#     --tag REPOSITORY/coup:TAG --push bin
#
# Use a new tag for each build of coup, because a machine does not pull a tag twice.
FROM scratch
ARG TARGETARCH
COPY --chmod=755 coup-linux-${TARGETARCH} /coup
ENTRYPOINT ["/coup"]
