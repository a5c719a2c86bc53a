# shellcheck shell=bash
# Shared functions of the scripts: finding and installing dependencies, and building.

# The repository root.
root=$(cd -P "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

fail() {
  echo "scripts/$(basename "$0"): $*" >&2
  exit 1
}

# Checks the Swift toolchain, the only dependency that the scripts do not install.
require_swift() {
  command -v swift >/dev/null || fail "'swift' is not on the PATH; install Swift 6.2 or newer from https://www.swift.org/install"
  local version major minor
  version=$(swift --version 2>/dev/null | sed -nE 's/.*Swift version ([0-9]+)\.([0-9]+).*/\1 \2/p' | head -n 1)
  read -r major minor <<<"$version" || true
  [[ -n $major && -n $minor ]] || fail "cannot parse the output of 'swift --version'; Swift 6.2 or newer is required"
  ((major > 6 || (major == 6 && minor >= 2))) || fail "Swift 6.2 or newer is required, found Swift $major.$minor"
}

# Whether a header (zmq.h), a Python module (zmq.py) or a program (sshd) exists. Checks for files instead of packages, since
# they can also be installed in other ways.
is_there() {
  case $1 in
    *.h)
      local compiler
      compiler=$(command -v clang || command -v cc) || fail "no C compiler found; see the requirements in Swift's installation guide"
      echo "#include <$1>" | "$compiler" -E -x c - >/dev/null 2>&1
      ;;
    *.py)
      local python
      # Debian's packages are for /usr/bin/python3, which may not be the first on the PATH.
      for python in /usr/bin/python3 python3; do
        "$python" -c "import ${1%.py}" >/dev/null 2>&1 && return
      done
      return 1
      ;;
    # Daemons are often in directories that are not on the PATH.
    *) PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin command -v "$1" >/dev/null ;;
  esac
}

# Reads lines with a dependency and its Debian package, and prints the missing packages.
missing_packages() {
  local needed package
  while read -r needed package; do
    is_there "$needed" || echo "$package"
  done | sort -u
}

# Prints the command prefix to run apt-get as root: nothing for root, otherwise sudo. Fails if packages cannot be installed.
administrator() {
  command -v apt-get >/dev/null || return 1
  ((EUID == 0)) && return
  # Without a terminal, sudo cannot ask for a password.
  command -v sudo >/dev/null && { [[ -t 0 ]] || sudo -n true 2>/dev/null; } || return 1
  echo sudo
}

# Says which packages are about to be installed as root. If `asks_before_installing` is set and there is a terminal, fails unless the user agrees.
confirm_installation() {
  echo "About to install as root, with apt-get: $*" >&2
  [[ -n ${asks_before_installing:-} && -t 0 ]] || return 0
  local answer
  read -r -p "Install them? [y/N] " answer && [[ $answer == [yY]* ]]
}

# Installs Debian packages without starting or enabling their services.
install_packages() {
  echo "Installing $*" >&2
  local as_administrator
  as_administrator=$(administrator) || fail "cannot install $*; install them as root"
  # shellcheck disable=SC2086 # nothing, or one word
  $as_administrator sh -s -- "$@" >&2 <<'INSTALLATION' || fail "failed to install $*"
set -eu
export DEBIAN_FRONTEND=noninteractive
# Debian's package scripts ask this program whether they may start services.
if [ ! -e /usr/sbin/policy-rc.d ]; then
  trap 'rm -f /usr/sbin/policy-rc.d' EXIT
  printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
  chmod 755 /usr/sbin/policy-rc.d
fi
# Continues if the update of one package source fails.
apt-get -qq -o DPkg::Lock::Timeout=300 update || true
log=$(apt-get -qq -o DPkg::Lock::Timeout=300 install --yes --no-install-recommends "$@" 2>&1) || {
  echo "$log"
  exit 1
}
if command -v systemctl >/dev/null; then
  for unit in $(dpkg --listfiles "$@" | sed -nE 's,.*/systemd/system/([^/@]+\.(service|socket))$,\1,p'); do
    systemctl --quiet disable "$unit" 2>/dev/null || true
  done
fi
INSTALLATION
}

# Installs missing system libraries.
require_libraries() {
  local missing
  missing=$(missing_packages <<'LIBRARIES'
zmq.h libzmq3-dev
oneapi/dnnl/dnnl.h libdnnl-dev
sodium.h libsodium-dev
openssl/evp.h libssl-dev
sqlite3.h libsqlite3-dev
zlib.h zlib1g-dev
png.h libpng-dev
jpeglib.h libjpeg-dev
tiffio.h libtiff-dev
webp/demux.h libwebp-dev
libexif/exif-data.h libexif-dev
gdcm-3.0/gdcmConfigure.h libgdcm-dev
yaml.h libyaml-dev
expat.h libexpat1-dev
csv.h libcsv-dev
nifti/nifti1.h libnifti2-dev
curl/curl.h libcurl4-openssl-dev
microhttpd.h libmicrohttpd-dev
LIBRARIES
  )
  [[ -n $missing ]] || return 0
  # shellcheck disable=SC2086 # one word per package
  { administrator >/dev/null && confirm_installation $missing; } ||
    fail "missing system libraries; on Debian, install them with: apt-get install ${missing//$'\n'/ }"
  # shellcheck disable=SC2086 # one word per package
  install_packages $missing
}

# What `scripts/test` needs: lines with a dependency and its Debian package.
test_packages='fish fish
ip iproute2
nft nftables
python3 python3
ssh openssh-client
sshd openssh-server
tcsh tcsh
zsh zsh'

# What `scripts/test --integration` needs from Debian.
integration_packages='chromium chromium
ensurepip.py python3-venv
ip iproute2
munged munge
nft nftables
openssl openssl
sbatch slurm-client
slurmctld slurmctld
slurmd slurmd'

# Installs one of these lists if possible. Tests with missing dependencies are skipped.
require_test_packages() {
  local missing
  missing=$(missing_packages <<<"$1")
  [[ -n $missing ]] || return 0
  # shellcheck disable=SC2086 # one word per package
  if administrator >/dev/null && confirm_installation $missing; then
    install_packages $missing
  else
    echo "Some tests will be skipped; missing packages: ${missing//$'\n'/ }" >&2
  fi
}

# Installs Python packages for `scripts/test --integration` into a virtual environment. Tests with missing packages are skipped.
require_test_python() {
  # Shared by all clones, since it takes a minute and a gigabyte.
  local environment=${XDG_CACHE_HOME:-$HOME/.cache}/heatsweep-test python torchvision lock
  mkdir -p "$environment"
  [[ $(readlink .build-test) == "$environment" ]] || { rm -rf .build-test && ln -s "$environment" .build-test; }
  exec {lock}>"$environment.lock"
  flock "$lock"
  for python in "$environment/bin/python" /usr/bin/python3 python3; do
    # Does not import the packages, which would take seconds.
    "$python" -c 'import importlib.util, sys; sys.exit(not all(map(importlib.util.find_spec, sys.argv[1:])))' \
      alembic ipykernel ipywidgets matplotlib mlflow nbclient nibabel numpy onnx onnxruntime onnxscript pandas PIL safetensors sklearn tensorboard \
      timm torch torchvision tqdm wandb >/dev/null 2>&1 && return
  done
  echo "Installing PyTorch, timm, ONNX, TensorBoard, NiBabel, pandas, scikit-learn, Jupyter, MLflow and W&B into $environment" >&2
  # PyTorch's own index has a small CPU-only package, but not all dependencies; PyPI's package includes several gigabytes for GPUs.
  # Errors of that index are not shown, since PyPI is tried next.
  # --no-compile saves 15 seconds of CPU time, which the build needs.
  # The ONNX version is fixed, since ONNXConformanceTests runs the test cases of the package and lists the unsupported ones.
  local install=(pip install --quiet --no-compile)
  {
    python3 -m venv --clear "$environment" && python=$environment/bin/python &&
      "$python" -m "${install[@]}" filelock fsspec huggingface-hub jinja2 networkx nibabel numpy onnx==1.24.0 onnxruntime onnxscript pandas \
        pillow safetensors scikit-learn setuptools sympy tensorboard typing-extensions \
        alembic ipykernel ipywidgets matplotlib mlflow-skinny nbclient sqlalchemy tqdm wandb &&
      { "$python" -m "${install[@]}" --no-deps --retries 0 --index-url https://download.pytorch.org/whl/cpu torch 2>/dev/null ||
        "$python" -m "${install[@]}" torch; } &&
      # Without their dependencies, which are installed above. Each release of torchvision is for a single version of PyTorch.
      "$python" -m "${install[@]}" --no-deps timm && torchvision=0.$(($("$python" -c 'import torch; print(torch.__version__.split(".")[1])') + 15)) &&
      { "$python" -m "${install[@]}" --no-deps --retries 0 --index-url https://download.pytorch.org/whl/cpu "torchvision==$torchvision.*" 2>/dev/null ||
        "$python" -m "${install[@]}" --no-deps "torchvision==$torchvision.*"; }
  } >&2 || echo "Some tests will be skipped, since Python packages could not be installed" >&2
}

pytorch_cache=${XDG_CACHE_HOME:-$HOME/.cache}/heatsweep-test-pytorch

# Installs the libraries of a version of PyTorch, `oldest`, `newest` or one such as 2.11, as $pytorch_cache/VERSION.
require_pytorch_libraries() {
  local python=$root/.build-test/bin/python
  # The system's Python may have no pip.
  [[ -x $python ]] || python=python3
  "$python" "$root/scripts/lib/pytorch_libraries.py" "$pytorch_cache" "$1"
}

# Installs the ends of the range of PyTorch's versions that heatsweep supports. The one beside the Python packages is whichever pip finds first.
require_test_pytorch_versions() {
  local version
  for version in oldest newest; do
    require_pytorch_libraries $version || echo "Some tests will be skipped, since the $version PyTorch could not be installed" >&2
  done
}

# Unpacks the programs of Tests/Fixtures/kubernetes-cluster into the cache. Debian's are not installed, since they would replace those of Docker.
require_test_kubernetes() (
  tools=${XDG_CACHE_HOME:-$HOME/.cache}/heatsweep-test-kubernetes
  [[ -z ${TEST_KUBECONFIG:-} ]] && ((EUID == 0)) && is_there micromamba && is_there apt-get || exit 0
  mkdir -p "${tools%/*}"
  exec 9>"$tools.lock"
  flock 9
  [[ ! -e $tools/complete ]] || exit 0
  echo "Unpacking Kubernetes and containerd into $tools" >&2
  rm -rf "$tools"
  downloads=$(mktemp -d)
  trap 'rm -rf "$downloads"' EXIT
  cd "$downloads" || exit
  download() { apt-get -qq -o APT::Sandbox::User=root download containerd containernetworking-plugins runc; }
  {
    micromamba create --quiet --yes --root-prefix "$downloads/conda" --prefix "$tools" --channel conda-forge \
      coredns etcd kubernetes-{client,node,server}=1.34 &&
      { download || { apt-get -qq update && download; }; } &&
      printf '%s\n' ./*.deb | xargs -I {} dpkg --extract {} "$tools" && touch "$tools/complete"
  } >&2 || echo "Some tests will be skipped, since Kubernetes could not be downloaded" >&2
)

# Sets `python` to an interpreter with a PyTorch that supports GPUs: $PYTHON, or one in .build-bench/, installed on first use.
require_pytorch() {
  python=${PYTHON:-$root/.build-bench/bin/python}
  if [[ -z ${PYTHON:-} && ! -e $root/.build-bench/complete ]]; then
    command -v python3 >/dev/null || fail "'python3' is not on the PATH; it is needed for PyTorch"
    echo "Installing PyTorch into .build-bench" >&2
    python3 -m venv --clear "$root/.build-bench" >&2 || fail "python3 cannot create a virtual environment; install venv (Debian: python3-venv)"
    "$python" -m pip install --quiet torch numpy >&2 || fail "cannot install PyTorch"
    touch "$root/.build-bench/complete"
  fi
  "$python" -c "import torch" 2>/dev/null || fail "'$python' cannot import PyTorch"
}

# Builds products of the package in .build/, and sets `products` to their directory. Only the modules that compute are optimized (see Package.swift),
# and there is no debug information; backtraces still name functions.
build() {
  scratch=$root/.build
  # Without optimization, the compiler would check each module twice, to write its interface early. SwiftPM does not use that.
  build_with "-Xswiftc -Onone -Xswiftc -no-emit-module-separately-wmo -debug-info-format none" "$@"
}

# Builds products with all modules optimized, for packages, installations and benchmarks. They have a folder of their own, since other flags would
# make each kind of build compile everything again.
build_optimized() {
  scratch=$root/.build-optimized
  build_with "" "$@"
}

# Builds products in `scratch` with some flags, and sets `products` to their directory. Shows the progress: in one line on terminals, and
# every 15 seconds in logs. The output of the compiler is saved in `build_log`, and printed if the build fails.
build_with() {
  local build product
  read -r -a build <<<"$1"
  shift
  build=(swift build --package-path "$root" --scratch-path "$scratch" --configuration release "${build[@]}")
  build_log=$scratch/build.log
  mkdir -p "$scratch"
  for product in "$@"; do "${build[@]}" --product "$product" 2>&1 || exit 1; done | tee "$build_log" | show_progress >&2 || {
    cat "$build_log" >&2
    fail "the build failed; see the errors above"
  }
  products=$("${build[@]}" --show-bin-path)
}

# Reads the output of `swift build` and shows the progress, weighted by the size of the modules' sources. The remaining time is only known for
# the first build, which compiles all modules.
show_progress() {
  local -A sizes=()
  local line module count total=0 compiled=0 current= begin=$SECONDS isFirst='' status shown logged=$SECONDS
  [[ -e $scratch/release/heatsweep ]] || isFirst=yes
  [[ -t 2 ]] || echo "Building heatsweep${isFirst:+; the first build takes several minutes}"
  while true; do
    status=0
    IFS= read -r -t 1 line || status=$?
    if ((status == 0)); then
      case $line in
        Fetching* | Computing* | Creating*) current='fetching dependencies' ;;
        "Building for production"*)
          # Each product prints this line.
          ((total == 0)) || continue
          current=
          while read -r count module; do
            sizes[$module]=$count
            ((total += count))
          done < <(source_sizes)
          ;;
        *" Compiling "*)
          current=${line##* Compiling }
          current=${current%% *}
          ((compiled += ${sizes[$current]:-0})) || true
          ;;
      esac
    elif ((status <= 128)); then
      # The build has ended. A higher status is a timeout of one second.
      break
    fi
    shown="Building heatsweep"
    if [[ -n $isFirst ]] && ((compiled * 10 > total && total > 0)); then
      ((count = (SECONDS - begin) * (total - compiled) / compiled / 60 + 1)) || true
      shown+=": $((100 * compiled / total)) %, about $count min left"
    fi
    shown+=${current:+ ($current)}
    if [[ -t 2 ]]; then
      printf '\r\033[K%s' "$shown"
    elif ((SECONDS - logged >= 15)); then
      echo "$shown"
      logged=$SECONDS
    fi
  done
  [[ ! -t 2 ]] || printf '\r\033[K'
}

# Prints the size of the source code in bytes and the name of every module of the program: a folder per module, in a folder per group.
source_sizes() {
  local folder linked
  # Dependencies have many modules that are not built. The build plan lists the object files of the others.
  linked=$(grep -s -A 2 "\"C.heatsweep-$(uname -m).*exe\":" "${scratch:-$root/.build}/release.yaml" | grep -o '/[^/]*\.build/' | sort -u) || true
  for folder in "$root"/Sources/*/*/ "$root"/Sources/heatsweep/ "${scratch:-$root/.build}"/checkouts/*/Sources/*/; do
    # Folders within a program's module, and the sources that two modules link to.
    case $folder in "$root"/Sources/heatsweep*/?*/ | */MicrokernelSources/ | *Test*/ | *'*'*) continue ;; esac
    [[ $folder == "$root"/Sources/* || $linked == *"/$(basename "$folder").build/"* ]] || continue
    echo "$(find -L "$folder" -name '*.swift' -exec cat {} + | wc -c) $(basename "$folder")"
  done
}

# Installs the Python scripts that messages name into a directory such as ~/.local, as the commands heatsweep-NAME.
install_scripts() {
  local prefix=$1 name
  install -d "$prefix/bin" "$prefix/lib/heatsweep/scripts/lib"
  install -m 644 "$root/scripts/lib/torch_weights.py" "$prefix/lib/heatsweep/scripts/lib"
  for name in export-model pth-to-safetensors; do
    install "$root/scripts/$name" "$prefix/lib/heatsweep/scripts"
    ln -sf "../lib/heatsweep/scripts/$name" "$prefix/bin/heatsweep-$name"
  done
}

# Installs the shell completions of a program into a directory such as ~/.local.
install_completions() {
  local program=$1 share=$2/share
  install -d "$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
  "$program" --generate-completion-script bash >"$share/bash-completion/completions/heatsweep"
  "$program" --generate-completion-script zsh >"$share/zsh/site-functions/_heatsweep"
  "$program" --generate-completion-script fish >"$share/fish/vendor_completions.d/heatsweep.fish"
}
