# One Nomad agent for tools/bench/compare, as server and client with its state on disk. It contacts no other service:
# the allow lists leave out the cloud, Consul and Vault fingerprinters, and every driver but raw_exec.
bind_addr                   = "127.0.0.1"
disable_update_check        = true
disable_anonymous_signature = true

advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}

server {
  enabled          = true
  bootstrap_expect = 1
}

client {
  enabled           = true
  servers           = ["127.0.0.1:4647"]
  network_interface = "lo"
  network_speed     = 1000
  cpu_total_compute = 10000 # Some virtual machines do not report their clock rate.
  gc_max_allocs     = 10000

  options = {
    "fingerprint.allowlist" = "arch,cpu,host,memory,network,nomad,signal,storage"
    "fingerprint.denylist"  = "env_aws,env_azure,env_digitalocean,env_gce,consul,vault"
    "driver.allowlist"      = "raw_exec"
  }
}

plugin "raw_exec" {
  config {
    enabled = true
  }
}

consul {
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}

vault {
  enabled = false
}
