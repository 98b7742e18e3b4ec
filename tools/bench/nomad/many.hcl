# The smallest tasks that Nomad accepts, so that all of them fit on the node together.
variable "count" {
  type = number
}

job "many" {
  type = "batch"

  group "many" {
    count = var.count

    ephemeral_disk {
      size = 10
    }

    task "true" {
      driver = "raw_exec"

      config {
        command = "/bin/true"
      }

      logs {
        max_files     = 1
        max_file_size = 1
      }

      resources {
        cpu    = 1
        memory = 10
      }
    }
  }
}
