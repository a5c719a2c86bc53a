# shellcheck shell=bash
# Chooses the suites that a run of scripts/test needs, and divides them among processes. Suites are named as by the test runner, such as
# AttributionTests.FormulaTests and heatsweepTests.EndToEndTests/SlurmTests. The working directory is the root of the repository.

# The suites that run on a real GPU, if they are integration tests.
engine_suites='^(Attribution|Autodiff|Bench|Kernels|Networks|PyTorch)Tests|\.DeviceTrainingTests'

# The suites that call each function of PyTorch's C interface, and depend on its errors.
interface_suites='^PyTorchTests|\.PyTorchCheckTests$|\.EndToEndTests/DeviceTests$'

# Prints the suites of a test bundle.
list_suites() {
  local tests
  tests=$("$1" --testing-library swift-testing --list-tests) || return
  if grep -E '^\w+Tests\.[`a-z]' <<<"$tests" >&2; then
    echo "put the tests above into a suite" >&2
    return 1
  fi
  grep -oE '^\w+\.[A-Z]\w*(/[A-Z]\w*)*' <<<"$tests" | sort -u
}

# Prints a regular expression for each suite with a trait. The test runner cannot select tests by their traits, so this reads the source.
patterns_of_trait() {
  grep -rlF --include='*.swift' "$1" Tests/*Tests | xargs awk -v trait="$1" '
    /^ *\/\// { next }
    index($0, trait) { isMarked = 1 }
    isMarked && /func / { print FILENAME ":" FNR ": move this test into a suite with the trait " trait >"/dev/stderr"; exit 1 }
    isMarked && match($0, /(struct|class) [A-Za-z0-9]+/) {
      split(substr($0, RSTART, RLENGTH), declaration, " ")
      split(FILENAME, path, "/")
      print "^" path[2] "[.](.*/)?" declaration[2] "$"
      isMarked = 0
    }'
}

# Reads suites, and prints those of the kind `heatsweep` or `integration`. Suites on all devices are of both kinds, each with another device.
suites_of_kind() {
  local integration devices
  integration=$(patterns_of_trait '.integration(') && devices=$(patterns_of_trait .onAllDevices) || return
  case $1 in
    heatsweep) grep -vE "$integration" ;;
    integration) grep -E -e "$integration" -e "$devices" ;;
  esac
}

# Reads suites, and prints a name and a filter for each process that runs them. The suites of a module share a process, and what they compute once,
# since a start of the test bundle costs more than most suites. Those that take long, or wait long for other processes, have their own.
group_suites() {
  awk -F . '
    {
      isAlone = $2 ~ /^(EndToEnd|Random(Kill|Study|Settings|Independence)|Kubernetes(Fault)?Tests)/ ||
        $2 ~ /^(Browser|CoordinatorDown|DashboardServer|DeviceTraining|FaultPoint|Flood|Process|RobustnessTruth|Simulation)Tests$/
      name = isAlone ? $0 : $1
      if (name in filters) {
        filters[name] = filters[name] "|" $2
      } else {
        names[++count] = name
        filters[name] = "^" $1 "[.](" $2
      }
    }
    END { for (i = 1; i <= count; i++) print names[i], filters[names[i]] ")/" }'
}
