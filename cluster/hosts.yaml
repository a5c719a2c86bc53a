# Example of a host file, for: heatsweep run STUDY --hosts cluster/hosts.yaml
#
# Only `hosts` is required. The fields above it are defaults for all hosts. `heatsweep reference hosts` describes each.

# user: alice               # user name, as for ssh
# port: 22                  # ssh port
# identity: ~/.ssh/lab      # private ssh key
# jump: gate.example.org    # jump hosts, [USER@]HOST[:PORT]
# tunnel: true              # workers connect through ssh; false: never; by default if they cannot connect directly
# workers: 4                # worker processes; by default `workers_per_gpu` per GPU, or the number of cores divided by `threads`
# threads: 1                # threads per worker; 1 gives the highest throughput
# device: auto              # cpu: do not use GPUs
# python: /opt/ml/bin/python   # the host's Python interpreter that can import PyTorch, which GPUs need
# workers_per_gpu: 1        # more for small models
# hours: 20:00-7:00         # times at which workers run, in the host's time zone; or a list: [Mon-Fri 20:00-7:00, Sat-Sun]
# idle_only: false          # true: workers run only while nobody uses the host, and only on free cores
# nice: 0                   # up to 19; higher values mean lower priority
# directory: .local/share/heatsweep   # for the program and checkpoints; absolute, or relative to the home directory
# keep_cache: false         # true: images and features stay on the host for later studies
# environment:              # environment variables of the workers
#   HEATSWEEP_CACHE: /scratch/alice/heatsweep

hosts:
  - lab1.example.org        # a host without its own settings
  - lab2.example.org
  - local                   # the machine on which you run the study
  - host: lab3.example.org
    workers: 16
    directory: /scratch/alice/heatsweep
  - host: 10.0.0.7
    name: attic             # shown instead of the address
    user: bob
    port: 2222
  - host: node12            # resolved by the jump host
    jump: alice@gate.example.org
