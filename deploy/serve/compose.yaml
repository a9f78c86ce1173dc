services:
  app:
    build: .
    environment:
      # Only this project's containers reach the database. For one elsewhere, use sslmode=verify-full.
      LEASEHOLD_DATABASE_DSN: postgres://migrator:${MIGRATOR_PASSWORD:?set it in .env}@postgres/leasehold?sslmode=disable
      LEASEHOLD_SECRET: ${LEASEHOLD_SECRET:?set it in .env}
      # List your app's variables here. `env_file: .env` would give it the database's passwords too.
    ports:
      - 127.0.0.1:8088:8088 # console and API, for a proxy that adds TLS
      - 127.0.0.1:9110:9110 # health and metrics
    volumes:
      - home:/var/lib/leasehold # has the heartbeat file; do not restore it with the database
    # This also stops the app first, so that it can store its last results.
    depends_on: [postgres]
    restart: unless-stopped
    # The app exits as soon as its running calls have ended. A call can take an hour.
    stop_grace_period: 65m
    cap_drop: [ALL]

  postgres:
    image: postgres:18
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
      MIGRATOR_PASSWORD: ${MIGRATOR_PASSWORD:?set it in .env}
    volumes:
      - database:/var/lib/postgresql # before version 18, the path ends in /data
      - ./database.sql:/docker-entrypoint-initdb.d/database.sql:ro
    restart: unless-stopped
    stop_grace_period: 1m
    shm_size: 256mb

volumes:
  database:
  home:
