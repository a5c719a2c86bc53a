"""A server of W&B on loopback, with as much of its protocol as the real client needs to send, resume and list runs."""

import gzip
import http.server
import json
import re
import threading

ENTITY = "lab"


class WandbServer(http.server.ThreadingHTTPServer):
    """Keeps the runs of one project.

    runs      the runs by their ID
    deleted   the IDs of deleted runs, which W&B refuses for good, with a status that its client retries
    unlisted  IDs that searches do not find yet
    refusals  how often a deleted ID was used
    """

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.project = None
        self.runs = {}
        self.deleted = set()
        self.unlisted = set()
        self.refusals = 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def ids(self):
        """The IDs of the runs by their names, which must be unique."""
        ids = {run["displayName"]: run_id for run_id, run in self.runs.items()}
        assert len(ids) == len(self.runs), "runs have the same name"
        return ids

    def delete(self, *run_ids):
        for run_id in run_ids:
            del self.runs[run_id]
            self.deleted.add(run_id)

    def delete_project(self):
        self.delete(*self.runs)
        self.project = None

    def graphql(self, query, variables):
        if "upsertBucket(" in query:
            return self.upsert(variables)
        if "createRunFiles(" in query:
            return 200, {"data": {"createRunFiles": {"runID": "", "uploadHeaders": [], "files": []}}}
        if "runs(" in query:
            pattern = json.loads(variables["filters"])["name"]["$regex"]
            ids = [run_id for run_id in self.runs if re.search(pattern, run_id) and run_id not in self.unlisted]
            # A small page makes the client ask for the next.
            start = int(variables.get("cursor") or 0)
            edges = [{"node": self.node(run_id), "cursor": str(index + 1)} for index, run_id in enumerate(ids)]
            runs = {"edges": edges[start : start + 2], "pageInfo": {"hasNextPage": start + 2 < len(ids)}}
            return 200, {"data": {"project": self.project and {"runCount": len(ids), "runs": runs}}}
        if "bucket(" in query:
            return 200, {"data": {"model": self.project and self.project | {"bucket": self.node(variables["name"])}}}
        if "run(" in query:
            return 200, {"data": {"project": self.project and {"run": self.node(variables.get("name"))}}}
        if "RunType:" in query:
            return 200, {"data": {"RunType": {"fields": [{"name": "projectId"}]}}}
        if "viewer" in query:
            return 200, {"data": {"viewer": {"id": "user", "entity": ENTITY, "username": ENTITY}}}
        return 200, {"data": {"serverInfo": {"features": []}} if "serverInfo" in query else {}}

    def upsert(self, variables):
        run_id = variables.get("name") or variables["id"]
        if run_id in self.deleted:
            self.refusals += 1
            message = f"run {run_id} was previously created and deleted; try a new run id"
            return 409, {"errors": [{"message": message, "path": ["upsertBucket"]}], "data": {"upsertBucket": None}}
        self.project = self.project or {"id": "project", "name": variables["project"], "entity": {"name": ENTITY}}
        run = self.runs.setdefault(run_id, {"history": [], "summary": {}, "config": "{}"})
        run |= {name: variables[name] for name in ("displayName", "config") if variables.get(name)}
        return 200, {"data": {"upsertBucket": {"bucket": self.node(run_id) | {"project": self.project}}}}

    def node(self, run_id):
        run = self.runs.get(run_id)
        return run and {
            "id": run_id, "name": run_id, "displayName": run["displayName"], "state": "finished", "projectId": "1",
            "config": run["config"], "summaryMetrics": json.dumps(run["summary"]), "wandbConfig": '{"t": {}}',
            "historyLineCount": len(run["history"]), "historyTail": json.dumps(run["history"][-1:]),
            "eventsLineCount": 0, "eventsTail": "[]", "logLineCount": 0, "sweepName": None,
        }

    def stream(self, run_id, files):
        run = self.runs[run_id]
        run["history"] += files.get("wandb-history.jsonl", {}).get("content", [])
        for line in files.get("wandb-summary.json", {}).get("content", []):
            run["summary"] = json.loads(line)
        return 200, {}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        data = self.rfile.read(int(self.headers["Content-Length"]))
        request = json.loads(gzip.decompress(data) if self.headers["Content-Encoding"] == "gzip" else data)
        if self.path.endswith("/file_stream"):
            status, answer = self.server.stream(self.path.split("/")[-2], request.get("files") or {})
        else:
            status, answer = self.server.graphql(request["query"], request.get("variables") or {})
        body = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass
