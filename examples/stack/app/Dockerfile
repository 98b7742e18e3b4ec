FROM python:3.15-slim
RUN pip install --no-cache-dir msgspec 'psycopg[binary]'
WORKDIR /app
COPY --from=sdk clusterd clusterd
COPY *.py ./
USER 65534
