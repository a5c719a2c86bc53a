// The tables of workers, trials and failures. A row is created once per key and updated only if it differs.
"use strict";

// Rows of a table body by key, in the order of `compare`.
class TableRows {
  constructor(body, compare, makeRow) { Object.assign(this, { body, compare, makeRow, rows: new Map(), order: [] }); }

  // The row of a key, created if there is none.
  get(key) {
    let row = this.rows.get(key);
    if (row) return row;
    row = this.makeRow(key);
    this.rows.set(key, row);
    // New keys mostly come last.
    let index = this.order.length;
    while (index > 0 && this.compare(this.order[index - 1], key) > 0) index -= 1;
    this.body.insertBefore(row.element, this.rows.get(this.order[index])?.element ?? null);
    this.order.splice(index, 0, key);
    return row;
  }

  // Puts all rows into the order of these keys. Rows are moved only if the order has changed.
  arrange(keys) {
    if (keys.every((key, index) => key === this.order[index])) return;
    this.order = keys;
    this.body.append(...keys.map((key) => this.rows.get(key).element));
  }

  // Removes all other rows.
  keep(keys) {
    const kept = new Set(keys);
    for (const [key, row] of this.rows) if (!kept.has(key)) { row.element.remove(); this.rows.delete(key); }
    this.order = this.order.filter((key) => kept.has(key));
  }
}
const compareNames = new Intl.Collator("en", { numeric: true }).compare;
// A table row with a cell per column, `[name, className]`. Each cell is a property of the returned object, which has the column's name.
const makeTableRow = (columns) => {
  const element = createElement("tr"), row = { element };
  columns.forEach(([name, className], index) => {
    row[name] = createElement(index === 0 ? "th" : "td", className);
    if (index === 0) row[name].scope = "row";
    element.append(row[name]);
  });
  return row;
};
// Adds a progress bar with a description to a cell, and returns a function that updates them.
const addMeter = (cell) => {
  const meter = createElement("span", "meter"), fill = createElement("i"), text = createElement("span");
  meter.append(fill);
  cell.append(meter, text);
  return (fraction, description) => {
    setData(meter, "off", isNumber(fraction) ? null : "");
    setWidth(fill, `${Math.round(100 * (fraction ?? 0))}%`);
    setText(text, description);
  };
};
// Adds a badge for a trial's state to a cell, and returns a function that updates it.
const addBadge = (cell) => {
  const badge = createElement("span", "badge");
  cell.append(badge);
  return (state) => { setData(badge, "state", state); setText(badge, state); };
};
const showProgress = (row, worker) =>
  row.setProgress(worker?.trial ? (worker.fraction ?? 0) : undefined, worker?.trial ? (worker.description ?? "starting") : "");

const workerRows = new TableRows(byID("worker-rows"), compareNames, () => {
  const row = makeTableRow([["name"], ["host", "minor"], ["device", "minor"], ["trial"], ["progress"], ["finished", "number minor"], ["heartbeat", "minor"]]);
  row.setProgress = addMeter(row.progress);
  return row;
});
const drawWorkers = () => {
  const { workers, omitted_workers: omitted } = dashboard.status;
  workerRows.keep(workers.map((worker) => worker.name));
  for (const worker of workers) {
    const row = workerRows.get(worker.name), silence = Math.floor(worker.seconds_since_last_seen);
    setText(row.name, worker.name);
    setText(row.host, worker.host);
    setText(row.device, worker.gpu ?? "CPU");
    setText(row.trial, worker.trial ?? "idle");
    showProgress(row, worker);
    setText(row.finished, String(worker.finished));
    setText(row.heartbeat, silence > 0 ? `${formatDuration(silence)} ago` : "now");
    setData(row.element, "silent", worker.is_silent ? "" : null);
  }
  setHidden(byID("workers"), workers.length === 0 && dashboard.run_state !== "running");
  setText(byID("worker-count"), String(workers.length + omitted) + (omitted ? `, ${workers.length} of them listed` : ""));
};

// The buttons above the table of trials select trials by state: this is the value of the button for each state.
const filterByState = {
  pending: "pending", running: "running", retrying: "problems", done: "finished", pruned: "finished",
  excluded: "problems", diverged: "problems", failed: "problems", cancelled: "problems",
};
// The metrics in the table, `[name, title]`.
let trialMetrics = [];
// The names of the swept settings of all experiments.
let trialSettings = [];
// The button of the column with the validation metric, whose title depends on the results.
let validationButton = null;
const validationValue = (trial) => leaderboardOf(trial.experiment)?.values[trial.id];
const settingSortValue = (text) => (isNumber(Number(text)) ? Number(text) : text);
// The column by which trials are sorted, a function of a trial and its worker; `null` for their numbers.
let trialSorting = { sortValue: null, isDescending: false };
const makeTrialHeader = () => {
  const titles = new Map();
  for (const experiment of dashboard.study.experiments)
    for (const metric of experiment.metrics.slice(0, 3)) titles.set(metric.name, metric.title);
  trialMetrics = [...titles].slice(0, 4);
  const settings = dashboard.study.experiments.flatMap((experiment) => experiment.settings);
  const settingTitle = (name) => [...new Set(settings.filter((setting) => setting.name === name).map(({ title }) => title))].join(" or ");
  trialSettings = [...new Set(settings.map(({ name }) => name))];
  const columns = [
    ["trial", "", (trial) => trial.id], ["state", "", (trial) => trial.state],
    ...trialSettings.map((name) => [settingTitle(name), "setting", (trial) => settingSortValue(trial.settings[name])]),
    ["", "number", validationValue], ["progress", "", (trial, worker) => worker?.fraction],
    ["worker", "minor", (trial, worker) => worker?.name ?? trial.worker], ["attempts", "number minor", (trial) => trial.attempts],
    ...trialMetrics.map(([name, title], index) => [title, index === 0 ? "number" : "number minor", (trial) => trial.metrics[name]]),
    ["time", "number minor", (trial) => trial.seconds],
  ];
  trialSorting = { sortValue: null, isDescending: false };
  byID("trial-header").replaceChildren(...columns.map(([title, className, sortValue]) => makeSortingHeader(title, className, sortValue)));
  validationButton = byID("trial-header").children[columns.findIndex(([, , sortValue]) => sortValue === validationValue)].firstChild;
  // Existing rows have the columns of the previous study.
  trialRows.keep([]);
};
// A header cell whose button sorts the trials in ascending order, then in descending order, then by their numbers again.
const makeSortingHeader = (title, className, sortValue) => {
  const cell = createElement("th", className), button = createElement("button", "plain", title);
  cell.append(button);
  button.addEventListener("click", () => {
    const isSame = trialSorting.sortValue === sortValue;
    trialSorting = { sortValue: isSame && trialSorting.isDescending ? null : sortValue, isDescending: isSame };
    for (const other of cell.parentElement.children) other.removeAttribute("aria-sort");
    if (trialSorting.sortValue) cell.setAttribute("aria-sort", isSame ? "descending" : "ascending");
    drawTrials();
  });
  return cell;
};
// The numbers of the trials in the chosen order. Trials without a value come last.
const sortedTrialNumbers = (trials, workerOf) => {
  const { sortValue, isDescending } = trialSorting;
  const entries = trials.map((trial) => ({ number: trial.number, value: sortValue?.(trial, workerOf(trial)) }));
  const hasValue = ({ value }) => isNumber(value) || typeof value === "string";
  const compare = (a, b) => (isNumber(a.value) && isNumber(b.value) ? a.value - b.value : compareNames(a.value, b.value)) * (isDescending ? -1 : 1);
  return [...entries.filter(hasValue).sort(compare), ...entries.filter((entry) => !hasValue(entry))].map((entry) => entry.number);
};
const trialRows = new TableRows(byID("trial-rows"), (a, b) => a - b, () => {
  const row = makeTableRow([
    ["id"], ["state"], ...trialSettings.map((name) => [`setting ${name}`, "setting"]), ["validation", "number"],
    ["progress"], ["worker", "minor"], ["attempts", "number minor"],
    ...trialMetrics.map(([name], index) => [`metric ${name}`, index === 0 ? "number" : "number minor"]), ["time", "number minor"],
  ]);
  row.name = createElement("button", "plain link");
  row.name.title = "Show the log";
  row.name.addEventListener("click", () => openLog(row.name.textContent));
  row.id.append(row.name);
  row.setState = addBadge(row.state);
  row.setProgress = addMeter(row.progress);
  return row;
});
const failureRows = new TableRows(byID("failure-rows"), (a, b) => a - b, () => {
  const row = makeTableRow([["id"], ["state"], ["attempts", "number minor"], ["reason", "text"]]);
  row.setState = addBadge(row.state);
  return row;
});

const drawTrials = () => {
  const { trials, status } = dashboard, failures = trials.filter((trial) => trial.reason);
  const workers = new Map(status?.workers.map((worker) => [worker.trial, worker]));
  const workerOf = (trial) => (trial.state === "running" ? workers.get(trial.id) : undefined);
  const words = byID("search").value.toLowerCase().split(" ");
  const metricTitles = new Set(dashboard.leaderboards.filter(({ values }) => Object.keys(values).length > 0).map(({ metric }) => metric));
  setText(validationButton, metricTitles.size > 1 ? "validation metric" : ([...metricTitles][0] ?? "validation accuracy"));
  // Only searches, whose leaderboards have a title, are won in validation. The arms of a comparison are judged by the conclusion.
  const winners = new Set(dashboard.leaderboards.filter(({ title }) => title).flatMap(({ configurations }) => configurations[0]?.trials ?? []));
  trialRows.keep(trials.map((trial) => trial.number));
  for (const trial of trials) {
    const row = trialRows.get(trial.number), worker = workerOf(trial);
    const settings = trialSettings.map((name) => formatSetting(trial.settings[name]));
    const searched = [trial.id, trial.state, worker?.name ?? trial.worker ?? "", ...settings].join(" ").toLowerCase();
    setHidden(row.element, !words.every((word) => searched.includes(word)));
    setText(row.name, trial.id);
    row.setState(trial.state);
    setData(row.element, "filter", filterByState[trial.state]);
    showProgress(row, worker);
    setText(row.worker, worker?.name ?? trial.worker ?? "");
    setText(row.attempts, trial.attempts > 0 ? String(trial.attempts) : "");
    trialSettings.forEach((name, index) => setText(row[`setting ${name}`], settings[index]));
    setText(row.validation, formatFraction(validationValue(trial)));
    setData(row.element, "best", winners.has(trial.id) ? "" : null);
    for (const [name] of trialMetrics) setText(row[`metric ${name}`], formatFraction(trial.metrics[name]));
    setText(row.time, isNumber(trial.seconds) ? formatDuration(trial.seconds) : "");
  }
  trialRows.arrange(sortedTrialNumbers(trials, workerOf));
  // The list has a limit, and lacks the final trials of searches that have not ended.
  const planned = status?.trials.planned ?? trials.length;
  setText(byID("trial-count"), String(planned) + (planned > trials.length ? `, ${trials.length} listed` : ""));
  failureRows.keep(failures.map((trial) => trial.number));
  for (const trial of failures) {
    const row = failureRows.get(trial.number);
    setText(row.id, trial.id);
    row.setState(trial.state);
    setText(row.attempts, String(trial.attempts));
    setText(row.reason, trial.reason);
  }
  setHidden(byID("failures"), failures.length === 0);
  setText(byID("failure-count"), String(failures.length));
};

byID("search").addEventListener("input", () => { if (dashboard.study) drawTrials(); });
byID("filters").addEventListener("click", (event) => {
  const filter = event.target.dataset?.show;
  if (!filter) return;
  byID("trial-table").dataset.show = filter;
  for (const button of byID("filters").children) button.setAttribute("aria-pressed", String(button.dataset.show === filter));
});
