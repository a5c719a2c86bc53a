# Image with heatsweep, from the archive created by scripts/package:
#
#   scripts/package
#   docker build --file cluster/kubernetes/Dockerfile --tag REGISTRY/heatsweep heatsweep-packages
#   docker push REGISTRY/heatsweep
FROM debian:13-slim
# Downloads of weights and datasets verify servers with these certificates.
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*
ADD heatsweep-*.tar.gz /opt/
RUN ln -s /opt/heatsweep-*/bin/heatsweep /usr/local/bin/heatsweep
