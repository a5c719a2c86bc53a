// The top of the page: the study, its progress and remaining time, and its finding when it has ended.
"use strict";

const countNames = ["done", "pruned", "diverged", "failed", "cancelled", "running", "pending"];
const barElements = new Map(), countElements = new Map();
for (const name of countNames) {
  const bar = createElement("i", `of-${name}`);
  byID("bar").append(bar);
  const item = createElement("li"), value = createElement("b", "", "0");
  item.append(createElement("i", `of-${name}`), value, name);
  byID("counts").append(item);
  barElements.set(name, bar);
  countElements.set(name, value);
}

const drawStudy = () => {
  const { name, question, subset } = dashboard.study;
  document.title = `${name} – heatsweep`;
  setText(byID("question"), question ?? "");
  setHidden(byID("question"), !question);
  setText(byID("subset"), subset ? `Subset of the study: ${subset}` : "");
  setHidden(byID("subset"), !subset);
  makeTrialHeader();
  makeResults();
};

const markingCode = (tag, text) => {
  const element = createElement(tag);
  element.append(...text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? createElement("code", "", part) : part)));
  return element;
};

// The finding replaces the study's name as the title. The report is stored in the page, so that it can be opened after the server has exited.
let shownReport = null;
const drawConclusion = () => {
  const { conclusion, study } = dashboard, isNew = conclusion && conclusion.report !== shownReport;
  setText(byID("name"), conclusion?.finding ?? study.name);
  setText(byID("study"), conclusion ? study.name : "");
  if (isNew) {
    shownReport = conclusion.report;
    byID("warnings").replaceChildren(...conclusion.warnings.map((text) => markingCode("li", text)));
    byID("next-step").replaceChildren(markingCode("span", conclusion.next_step));
    byID("report").firstChild.href = URL.createObjectURL(new Blob([conclusion.report], { type: "text/html" }));
  }
  setText(byID("recommendation"), conclusion?.sentences.join(" ") ?? "");
  setHidden(byID("recommendation"), !conclusion?.sentences.length);
  setHidden(byID("warnings"), !conclusion?.warnings.length);
  setHidden(byID("next-step"), !conclusion?.next_step);
  setHidden(byID("report"), !conclusion);
};

// A study with several labels has a table before it has a conclusion.
let shownTable;
const drawVerdict = () => {
  const table = dashboard.conclusion?.table ?? dashboard.labels, text = JSON.stringify(table);
  setHidden(byID("verdict"), !table?.rows.length);
  if (!table || text === shownTable) return;
  shownTable = text;
  byID("verdict-rows").replaceChildren(...table.rows.map((cells, index) => {
    const row = createElement("tr");
    row.append(...cells.map((cell) => createElement(index ? "td" : "th", "", cell)));
    return row;
  }));
  byID("verdict-caption").replaceChildren(markingCode("span", table.caption));
};

const drawProgress = () => {
  const { status } = dashboard, counts = { cancelled: 0, pruned: 0, ...status.trials };
  const finished = counts.done + counts.pruned + counts.diverged + counts.failed + counts.cancelled;
  for (const name of countNames) {
    setText(countElements.get(name), String(counts[name]));
    setWidth(barElements.get(name), `${(100 * counts[name]) / Math.max(1, counts.planned)}%`);
  }
  for (const name of ["pruned", "cancelled"]) setHidden(countElements.get(name).parentElement, counts[name] === 0);
  const summary = `${finished - counts.cancelled} of ${formatCount(counts.planned, "trial")} finished`
    + (counts.cancelled > 0 ? `, ${counts.cancelled} cancelled` : "");
  setLabel(byID("bar"), summary);
  const details = [summary];
  if (isNumber(status.elapsed_seconds)) details.push(`${formatDuration(Math.floor(status.elapsed_seconds))} since the coordinator started`);
  if (isNumber(status.trials_per_hour)) details.push(`${formatRate(status.trials_per_hour)} trials per hour`);
  if (dashboard.run_state === "running" && finished < counts.planned)
    details.push(isNumber(status.seconds_left) ? `about ${formatDuration(Math.floor(status.seconds_left))} left` : "estimating time left");
  if (status.incidents.workers_lost > 0) details.push(`${formatCount(status.incidents.workers_lost, "worker")} lost`);
  if (status.generation > 1) details.push(`coordinator started ${status.generation} times`);
  setText(byID("times"), details.join(" · "));
  drawRunState();
};

const drawRunState = () => {
  const runState = dashboard.status ? dashboard.run_state : "connecting";
  const state = !isConnected && runState === "running" ? "lost" : runState;
  setData(byID("state"), "state", state);
  setText(byID("state"), state === "lost" ? "connection lost" : state);
};
