# Image with heatsweep, from the archive created by scripts/package:
#
#   scripts/package
#   docker build --file cluster/kubernetes/Dockerfile --tag REGISTRY/heatsweep:TAG heatsweep-packages
#   docker push REGISTRY/heatsweep:TAG
#
# For GPUs, BASE is an image with PyTorch.
ARG BASE=debian:13-slim
FROM $BASE
ADD heatsweep-*.tar.gz /opt/
RUN ln -s /opt/heatsweep-*/bin/heatsweep /usr/local/bin/heatsweep
