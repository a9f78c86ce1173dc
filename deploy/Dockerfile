# syntax=docker/dockerfile:1
#
# Each image contains one program, the public root certificates, /tmp and a state folder. Build from the repository's root:
#
#   docker build -f deploy/Dockerfile --target worker --build-arg VERSION=v1.2.3 \
#     --build-arg REVISION=$(git rev-parse HEAD) -t leasehold-worker:v1.2.3 .

FROM --platform=$BUILDPLATFORM golang:1.27.5 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETOS TARGETARCH VERSION=unknown
# The programs are static, because the images have no C library or loader. deploy/test checks that the
# Makefile uses the same flags.
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH go build -trimpath -buildvcs=false \
    -ldflags="-s -w -X github.com/leasehold/leasehold/internal/app.Version=$VERSION" \
    -o /out/ ./cmd/worker ./cmd/dispatcher ./cmd/reconciler ./cmd/leasehold ./examples/payments
RUN install -d -m 1777 /out/root/tmp && install -d /out/state

FROM scratch AS base
COPY --from=build /out/root/ /
COPY --from=build --chown=65532:65532 /out/state /var/lib/leasehold
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# The user is numeric, because the image has no /etc/passwd and Kubernetes can verify runAsNonRoot only
# for a number.
USER 65532:65532
# A reconciler without a witness keeps its heartbeat file here.
ENV STATE_DIRECTORY=/var/lib/leasehold
# Labels for registries and scanners. ARG is repeated because its scope is one stage.
ARG VERSION=unknown REVISION=unknown
LABEL org.opencontainers.image.version=$VERSION \
    org.opencontainers.image.revision=$REVISION \
    org.opencontainers.image.source=https://github.com/leasehold/leasehold \
    org.opencontainers.image.licenses=Apache-2.0

FROM base AS worker
LABEL org.opencontainers.image.title=leasehold-worker
COPY --from=build /out/worker /worker
ENTRYPOINT ["/worker"]

FROM base AS dispatcher
LABEL org.opencontainers.image.title=leasehold-dispatcher
COPY --from=build /out/dispatcher /dispatcher
ENTRYPOINT ["/dispatcher"]

FROM base AS reconciler
LABEL org.opencontainers.image.title=leasehold-reconciler
COPY --from=build /out/reconciler /reconciler
VOLUME /var/lib/leasehold
ENTRYPOINT ["/reconciler"]

FROM base AS leasehold
LABEL org.opencontainers.image.title=leasehold
COPY --from=build /out/leasehold /leasehold
ENTRYPOINT ["/leasehold"]

# The example service, which k8s/overlays/dev runs.
FROM base AS payments
LABEL org.opencontainers.image.title=leasehold-payments
COPY --from=build /out/payments /payments
ENTRYPOINT ["/payments"]
