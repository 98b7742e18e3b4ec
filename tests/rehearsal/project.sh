# The operator's files, and deployments of them. There are two applications:
#
#	shop    examples/stack with shop/worker.py, and the service `pages`, whose small image is built or pulled
#	quotes  shop/quotes.mjs, which `clusterctl deploy` runs
#
# The events say which release of `worker`, `web` and `quotes` may be serving.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
declare -A release_of=([shop]=1 [quotes]=1) # in the files
declare -A parts_of=([shop]="worker web" [quotes]=quotes)
declare -A has_run=()      # by part: the releases that may ever have served
declare -A in_doubt=()     # by application: the cluster may not be running its files
declare -A return_to=()    # by application: the release to which a revert must lead
declare -A setting=([password]=first-password [greeting]=0 [connections]=100 [pages]=1 [image]=pull [page]=1 [extra]=no)
serial=1

# write_release APPLICATION RELEASE [FLAW]
write_release() {
	local edit="s/RELEASE = 1/RELEASE = $2/" crash='1a raise SystemExit("this release does not start")'
	[ "${3:-}" != step ] || edit+='; s/CAN_PRICE = True/CAN_PRICE = False/; s/CAN_PRICE = true/CAN_PRICE = false/'
	if [ "$1" = quotes ]; then
		[ "${3:-}" != worker ] || edit+='; s/^await worker.run.*/throw new Error("this release does not start");/'
		sed "$edit; s|\"clusterd\"|\"./clusterd.cjs\"|" "$rehearsal/shop/quotes.mjs" >"$work/quotes/quotes.mjs"
		return
	fi
	sed "$edit" "$rehearsal/shop/worker.py" >app/worker.py
	sed "$edit" "$source_tree/examples/stack/app/web.py" >app/web.py
	cp "$source_tree/examples/stack/app/database.py" app
	case ${3:-} in
	worker) sed -i "$crash" app/worker.py ;;
	web) sed -i "s/^signal.signal(.*/${crash#1a }/" app/web.py ;;
	migration) echo "    ${crash#1a }" >>app/database.py ;;
	esac
}

write_compose_files() {
	local app="volumes: [./app:/app:ro]" pages="image: $registry/pages"
	[ "${setting[image]}" = pull ] || pages='build: pages'
	printf '%s\n' "DB_PASSWORD=${setting[password]}" "SHOP_TOKEN=${setting[token]}" "DB_SETTINGS=max_connections=${setting[connections]}" \
		"SHOP_DB_PASSWORD=shop-${setting[password]}" "SHOP_HOST=${shop_host:-}" >.env
	sed "s|build: \\.$|image: $registry/shop-db|" "$source_tree/examples/postgres/compose.yaml" >../postgres/compose.yaml
	sed "/ build: /d; s|image: shop-app|image: $registry/shop-app|" "$source_tree/examples/stack/compose.yaml" >compose.yaml
	cat >compose.override.yaml <<END
services:
  migrate: {$app}
  worker: {$app, x-clusterd: {move: never}}
  web: {$app, environment: {GREETING: "${setting[greeting]}"}}
  pages:
    $pages
    restart: always
    init: true
    deploy: {replicas: ${setting[pages]}}
    x-clusterd: {route: {host: pages.localhost, port: 80}}
END
	[ "${setting[extra]}" = no ] ||
		echo "  extra: {image: $registry/pages, init: true, restart: always, ports: ['8099:80']}" >>compose.override.yaml
}

# Returns 1 if the registry is down.
push_page() { # NUMBER
	mkdir -p "$work/page/www"
	echo "$1" >"$work/page/www/index.html"
	make_image "$work/page.tar" '{"Cmd": ["httpd", "-f", "-h", "/www"]}' "$work/jobs/base" "$work/page"
	[ -z "$registry_failure" ] && skopeo --tmpdir "$work" copy --quiet "oci-archive:$work/page.tar" "docker://$registry/pages"
}
write_page() { # NUMBER
	mkdir -p pages/www
	cp -R "$work/jobs/base/." pages/root
	echo "$1" >pages/www/index.html
	printf '%s\n' 'FROM scratch' 'COPY root /' 'COPY www /www' 'CMD ["httpd", "-f", "-h", "/www"]' >pages/Dockerfile
}
served_page() { curl -s --max-time 5 --cacert "$work/root.pem" --connect-to "::$(address_in a):" https://pages.localhost/; }

create_token() {
	operate token create "shop$((++serial))" --role app --workflows Order || return
	setting[token]=$(grep -v ' ' "$work/output") setting[token_name]=shop$serial
}

create_project() {
	make_busybox_layer
	mkdir -p "$work"/{quotes,jobs/{postgres,stack/app}}
	cd "$work/jobs/stack" || exit 1
	cp -R "$source_tree/sdk/python/clusterd" app
	"$rehearsal/../../node_modules/.bin/esbuild" --log-level=error --bundle --platform=node \
		--outfile="$work/quotes/clusterd.cjs" "$source_tree/sdk/typescript/src/index.ts" || fail "cannot bundle the SDK"
	push_page 1 || fail "cannot push an image"
	create_token || fail "cannot create a token: $(cat "$work/output")"
	write_release shop 1
	write_release quotes 1
}

may_serve() { # RELEASE PART...
	local part
	for part in "${@:2}"; do note may "$part" "$1" && has_run[$part]+=" $1"; done
}
any_may_serve() { # APPLICATION
	local part
	for part in ${parts_of[$1]}; do note may "$part" "${has_run[$part]}"; done
	in_doubt[$1]=1 return_to[$1]=''
}
now_serves() { # APPLICATION RELEASE
	local part
	for part in ${parts_of[$1]}; do note only "$part" "$2"; done
	in_doubt[$1]=''
}

# send APPLICATION RUNNER...: gives the runner the command that deploys the files.
send() {
	local code
	in_doubt[$1]=1 return_to[$1]=''
	if [ "$1" = shop ]; then
		write_compose_files
		"${@:2}" compose up --wait --builder podman --remove-orphans
		return
	fi
	cd "$work/quotes" || exit 1
	"${@:2}" deploy --name quotes --count 2 --move never -- node quotes.mjs
	code=$?
	cd "$work/jobs/stack" || exit 1
	return $code
}
# deploy APPLICATION [RUNNER]: of files that have no flaw.
deploy() {
	# shellcheck disable=SC2086 # one word for each part
	may_serve "${release_of[$1]}" ${parts_of[$1]}
	send "$1" "${2:-operate}" && now_serves "$1" "${release_of[$1]}"
}
