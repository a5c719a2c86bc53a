"""As much of kubectl and of a cluster as heatsweep uses. Time passes with each call, so that histories repeat.

The folder $SIMULATED_CLUSTER has the objects and the volumes. Nothing is trained: once workers have run for a few
calls, the volume gets the files of the study in `finished`. These files of the folder change what happens:

    slow    the workers do not finish until the first call after its removal
    full    no node has room for a new pod
    quota   the quota has no room for a new pod

The file `trained` gets a line for each volume that has got results. $SIMULATED_USER is the user's name.
"""

import fcntl
import json
import os
import re
import sys

INSTANCE, COMPONENT = "app.kubernetes.io/instance", "app.kubernetes.io/component"
KINDS = {"job": "Job", "pod": "Pod", "pvc": "PersistentVolumeClaim", "persistentvolumeclaim": "PersistentVolumeClaim",
         "service": "Service", "secret": "Secret", "event": "Event"}
STORE = ".received.sqlite"
TRAINING_CALLS = 5

root = os.environ["SIMULATED_CLUSTER"]
words = [word for word in sys.argv[1:] if not word.startswith("--")]
options = dict(word[2:].partition("=")[::2] for word in sys.argv[1:] if word.startswith("--"))


def exists(path):
    return os.path.exists(f"{root}/{path}")


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, contents=b""):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.write(contents)


def files_below(folder):
    paths = [f"{parent}/{name}" for parent, _, names in os.walk(folder) for name in names]
    return {os.path.relpath(path, folder): read(path) for path in paths}


def merge(target, patch):
    for key, value in patch.items():
        target[key] = merge(target.get(key, {}), value) if isinstance(value, dict) else value
    return target


# Manifests are JSON, after the line of YAML by which heatsweep recognizes their kind.
def manifest(item):
    return f"# manifest\nkind: {item['kind']}\n{json.dumps(item)}"


def given_items():
    return [json.loads(text[text.index("{"):]) for text in read(options["filename"]).decode().split("\n---\n")]


def kustomize(folder):
    name = re.search(r"namePrefix: (.*)-", read(f"{folder}/kustomization.yaml").decode())[1]
    for text in read(f"{folder}/study.yaml").decode().split("\n---\n"):
        version, kind, suffix = re.match(r"apiVersion: (.*)\nkind: (.*)\nmetadata: {name: (\w+)", text).groups()
        annotations = re.search(r'annotations: ({.*?"})', text)
        labels = {"app.kubernetes.io/name": "heatsweep", INSTANCE: name, COMPONENT: suffix}
        metadata = {"name": f"{name}-{suffix}", "labels": labels, "annotations": json.loads(annotations[1]) if annotations else {}}
        yield manifest({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": {"suspend": "suspend: true" in text}})


def delete(objects, key):
    item = objects.pop(key, None)
    if not item:
        return
    name = item["metadata"]["name"]
    if item["kind"] == "Job":
        objects.pop(f"Pod/{name}", None)
        objects.pop(f"Event/{name}", None)
        for other, dependent in list(objects.items()):
            if any(owner["name"] == name for owner in dependent["metadata"].get("ownerReferences", [])):
                delete(objects, other)


def is_running(objects, pod):
    return objects.get(f"Pod/{pod}", {}).get("status", {}).get("phase") == "Running"


def start_pod(objects, job):
    name, labels = job["metadata"]["name"], job["metadata"]["labels"]
    if exists("quota") and f"Pod/{name}" not in objects:
        objects[f"Event/{name}"] = {
            "kind": "Event", "metadata": {}, "involvedObject": job["metadata"], "type": "Warning", "reason": "FailedCreate",
            "message": 'Error creating: pods "a" is forbidden: exceeded quota: quota'}
        return
    objects.pop(f"Event/{name}", None)
    status = {"phase": "Running"}
    if exists("full") or f"PersistentVolumeClaim/{labels[INSTANCE]}-volume" not in objects:
        reason = "2 Insufficient cpu" if exists("full") else "persistentvolumeclaim not found"
        status = {"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "message": reason}]}
    objects[f"Pod/{name}"] = {"kind": "Pod", "metadata": {"name": name, "labels": labels}, "status": status}


def train(objects, workers):
    study = workers["metadata"]["labels"][INSTANCE]
    workers["calls"] = workers.get("calls", 0) + (TRAINING_CALLS if exists("slow") else 1)
    if workers["calls"] < TRAINING_CALLS or exists("slow") or not is_running(objects, f"{study}-coordinator"):
        return
    assert exists(f"{study}-volume/study/{STORE}") and exists(f"{study}-volume/inputs/images")
    assert f"Secret/{study}-keys" in objects and f"Service/{study}-coordinator" in objects
    for path, contents in files_below(f"{root}/finished").items():
        if path == "study.sqlite" or path.startswith(("models/", "logs/")):
            write(f"{root}/{study}-volume/study/{path.replace('study.sqlite', STORE)}", contents)
    with open(f"{root}/trained", "a") as file:
        print(study, file=file)
    delete(objects, f"Job/{study}-coordinator")


def pass_time(objects):
    for job in [item for item in objects.values() if item["kind"] == "Job"]:
        name = job["metadata"]["name"]
        if f"Job/{name}" not in objects:
            continue
        if job["spec"]["suspend"]:
            objects.pop(f"Pod/{name}", None)
        elif not is_running(objects, name):
            start_pod(objects, job)
        if name.endswith("-workers") and is_running(objects, name):
            train(objects, job)


def key_of(word):
    kind, name = word.split("/")
    return f"{KINDS[kind]}/{name}"


def serve(objects):
    """Returns the error of the server, if any."""
    if words[0] == "get":
        kinds = [KINDS[kind[:-1]] for kind in words[1].split(",")]
        labels = dict(pair.split("=") for pair in options.get("selector", "").split(",") if pair)
        items = [item for item in objects.values() if item["kind"] in kinds]
        print(json.dumps({"items": [item for item in items if labels.items() <= item["metadata"].get("labels", {}).items()]}))
    elif words[0] == "create":
        for item in [] if "dry-run" in options else given_items():
            key = f"{item['kind']}/{item['metadata']['name']}"
            if key in objects:
                return f"(AlreadyExists): {key} already exists"
            objects[key] = merge(item, {"metadata": {"uid": os.urandom(8).hex()}})
    elif words[0] == "patch":
        if key_of(words[1]) not in objects:
            return f"(NotFound): {words[1]} not found"
        merge(objects[key_of(words[1])], json.loads(options["patch"]))
    elif words[0] == "delete":
        for word in words[1:]:
            delete(objects, key_of(word))
    elif not is_running(objects, words[1]):
        return f"(NotFound): pod {words[1]} not found"


# The protocol of `FileTransferChannel`.
def send_message(message, contents=b""):
    text = json.dumps(message).encode()
    sys.stdout.buffer.write(b"%08x" % len(text) + text + contents)
    sys.stdout.buffer.flush()


def receive_message():
    while (first := sys.stdin.buffer.read(1)) == b" ":
        pass
    return json.loads(sys.stdin.buffer.read(int(first + sys.stdin.buffer.read(7), 16)))


def receive_files(folder):
    send_message([entry["path"] for entry in receive_message()])
    while entry := receive_message():
        write(f"{folder}/{entry['path']}", sys.stdin.buffer.read(entry["size"]))
    send_message(True)


def send_files(volume):
    from hashlib import blake2b

    files = files_below(f"{volume}/study")
    entries = [{"path": path, "size": len(files[path]), "digest": blake2b(files[path], digest_size=32).hexdigest()} for path in files]
    send_message(entries)
    wanted = receive_message()
    for entry in entries:
        if entry["path"] in wanted:
            send_message(entry, files[entry["path"]])
    send_message(None)
    receive_message()


def execute(pod, objects):
    study = pod.rpartition("-")[0]
    if "version" in options:
        os.execvp("heatsweep", ["heatsweep", "--version"])
    elif words[-1] == "receive":
        receive_files(f"{root}/{study}-volume/study")
        receive_files(f"{root}/{study}-volume/inputs")
    elif words[-1] == "send":
        send_files(f"{root}/{study}-volume")
    else:
        worker = dict(name="w", host="h", pid=1, threads=1, finished=0, seconds_since_last_seen=0, is_silent=False)
        incidents = "workers_lost trials_requeued failures_retried trials_failed duplicate_results result_mismatches"
        status = dict(
            study="small", state="running", generation=1, time=0, may_have_workers=False,
            trials=dict(planned=1, done=0, diverged=0, failed=0, running=1, pending=0, retrying=0, pruned=0, cancelled=0),
            workers=[worker] * is_running(objects, f"{study}-workers"), omitted_workers=0,
            incidents=dict.fromkeys(incidents.split(), 0), failures=[], omitted_failures=0)
        print(json.dumps(dict(status=status, log="", has_trial_ended=False)))


def main():
    if words[0] == "config":
        print("simulated\nlab")
    elif words[0] == "auth":
        print(os.environ["SIMULATED_USER"] if words[1] == "whoami" else "yes")
    elif words[0] == "kustomize":
        print("\n---\n".join(kustomize(words[1])))
    elif "local" in options:
        item = merge(given_items()[0], json.loads(options["patch"]))
        print(json.dumps(item) if options["output"] == "json" else manifest(item))
    else:
        with open(f"{root}/lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            objects = json.loads(read(f"{root}/objects")) if exists("objects") else {}
            pass_time(objects)
            error = serve(objects)
            write(f"{root}/objects.new", json.dumps(objects).encode())
            os.rename(f"{root}/objects.new", f"{root}/objects")
        if error:
            sys.exit(f"Error from server {error}")
        if words[0] == "exec":
            execute(words[1], objects)
