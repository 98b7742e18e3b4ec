FROM debian:13-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3 python3-psycopg
WORKDIR /app
COPY --from=sdk clusterd clusterd
COPY *.py ./
USER 65534
