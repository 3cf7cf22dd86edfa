# The forms in which people run MinIO. test_minio_dropin.py changes only the names of the images.
services:
  minio:
    image: minio/minio
    command: server /data --console-address ":9001"
    environment:
      MINIO_ROOT_USER: minioadmin
      MINIO_ROOT_PASSWORD: minioadmin
      MINIO_BROWSER: "on"
    volumes: ["./data-of-root:/data"]
    healthcheck:
      test: ["CMD", "mc", "ready", "local"]

  setup:
    image: minio/mc
    depends_on: [minio]
    volumes: ["./site:/site:ro"]
    entrypoint: >
      /bin/sh -ec "
      until /usr/bin/mc alias set store http://minio:9000 minioadmin minioadmin; do sleep 1; done;
      mc mb --ignore-existing store/assets store/minio;
      mc anonymous set download store/assets;
      mc mirror --overwrite /site store/assets;
      mc cp /site/index.html store/minio/;
      mc rm -r --force store/assets/drafts;
      mc ls store/assets;
      "

  ci-service:
    image: bitnami/minio:latest
    environment:
      - MINIO_ACCESS_KEY=builder@example.org
      - MINIO_SECRET_KEY=secret-of-the-builder
      - MINIO_DEFAULT_BUCKETS=reports,shared:public
    volumes: ["./data-of-user:/bitnami/minio/data"]
    healthcheck:
      test: ["CMD", "curl", "-f", "http://localhost:9000/minio/health/live"]

  folders:
    image: quay.io/minio/minio
    entrypoint: sh
    command: -c 'mkdir -p /data/uploads /data/metadata && minio server --console-address :9002 /data'
    healthcheck:
      test: curl -sf http://localhost:9000/minio/health/ready && curl -fI localhost:9000/minio/health/cluster

  tls:
    image: minio/minio:RELEASE.2025-04-22T22-12-26Z
    command: minio --certs-dir /certs server --address=:9443 /data/disk{1...4}
    environment:
      MINIO_ROOT_USER_FILE: /run/secrets/user
      MINIO_ROOT_PASSWORD_FILE: password
      MINIO_DEFAULT_BUCKETS: vault
    secrets: [user, password]
    volumes: ["./certs:/certs:ro"]
    healthcheck:
      test: ["CMD", "curl", "-k", "-f", "https://localhost:9443/minio/health/live"]

  events:
    image: minio/minio
    command: server /data
    environment:
      MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY: "on"
      MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY: http://subscriber:3000/events
      MINIO_NOTIFY_WEBHOOK_QUEUE_DIR_PRIMARY: /data/.events

  subscriber:
    image: minio/mc
    depends_on: [events]
    volumes: ["./site:/site:ro"]
    entrypoint: >
      /bin/sh -ec "
      until mc alias set store http://events:9000 minioadmin minioadmin; do sleep 1; done;
      mc mb store/inbox;
      mc event add store/inbox arn:minio:sqs::PRIMARY:webhook --event put;
      mc cp /site/index.html store/inbox/;
      sleep 600 | busybox nc -l -p 3000;
      "

  default-secrets:
    image: minio/minio
    command: server /data
    secrets: [access_key, secret_key]
    healthcheck:
      test: ["CMD", "mc", "--json", "ready", "local"]

secrets:
  access_key:
    file: ./user
  secret_key:
    file: ./password
  user:
    file: ./user
  password:
    file: ./password
