# The image for the Helm chart and deploy/kubernetes. Build it from the repository's root:
#   just package deb && docker build --tag millrace:0.8.0 --file deploy/Dockerfile target/packages
# tests/platforms/image.py carries out these instructions for the tests, and knows no others.
FROM debian:bookworm-slim
COPY millrace_*.deb /tmp/
RUN apt-get update \
    && apt-get install --yes --no-install-recommends /tmp/millrace_*.deb ca-certificates \
    && rm -rf /tmp/millrace_*.deb /var/lib/apt/lists/* \
    && useradd --system --uid 10001 --create-home --home-dir /var/lib/millrace millrace
USER 10001
WORKDIR /var/lib/millrace
EXPOSE 8081 6123 6121
ENTRYPOINT ["millrace"]
CMD ["standalone", "--listen", "0.0.0.0:8081", "--data-dir", "/var/lib/millrace"]
