# A shop that survives the loss of any one of three machines. docs/guides/availability.md explains it.
name: shop

include: [../postgres/compose.yaml]

services:
  migrate:
    build: {context: app, additional_contexts: {sdk: ../../sdk/python}}
    image: shop-app
    init: true
    command: [python3, database.py]
    secrets: [db_password, shop_db_password]
    depends_on: {db: {condition: service_healthy}}

  worker:
    image: shop-app
    init: true
    command: [python3, worker.py]
    secrets: [shop_db_password]
    depends_on: {migrate: {condition: service_completed_successfully}}
    deploy: {replicas: 2, placement: {max_replicas_per_node: 1}}
    x-clusterd: {type: worker}

  web:
    image: shop-app
    init: true
    command: [python3, web.py]
    restart: always
    secrets: [token]
    depends_on: {worker: {condition: service_healthy}}
    deploy: {replicas: 2, placement: {max_replicas_per_node: 1}}
    x-clusterd:
      keys: true # sets CLUSTERD_URL to the task's node
      route: {host: "${SHOP_HOST:-shop.localhost}", port: 8000}

secrets:
  shop_db_password: {environment: SHOP_DB_PASSWORD}
  token: {environment: SHOP_TOKEN}
