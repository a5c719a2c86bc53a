// The ranking of a search: the best configurations, and the validation metric by trial and by each swept setting.
"use strict";

// See `DashboardLeaderboard` in Swift; `undefined` until the server has sent it.
const leaderboardOf = (experimentName) => dashboard.leaderboards.find((leaderboard) => leaderboard.experiment === experimentName);

// The best configurations of a search on validation images. The conclusion says which model is used.
class BestPanel {
  constructor(experiment) {
    Object.assign(this, { experiment, element: createElement("div", "best") });
    this.element.hidden = true;
  }

  draw(leaderboard) {
    setHidden(this.element, !leaderboard?.title);
    // Unchanged elements stay, so that selected text stays selected.
    const text = JSON.stringify([leaderboard?.title, leaderboard?.configurations]);
    if (this.element.hidden || text === this.text) return;
    this.text = text;
    const link = createElement("p", "secondary");
    link.append(Object.assign(createElement("a", "", "All trials"), { href: "#trials" }));
    this.element.replaceChildren(createElement("p", "sentence", leaderboard.title), this.makeTable(leaderboard), link);
  }

  makeTable({ metric, configurations }) {
    const hasReplicates = configurations.some(({ trials }) => trials.length > 1);
    const columns = [
      ["configuration", "", ({ name }) => name],
      ...this.experiment.settings.map(({ name, title }) => [title, "minor", ({ settings }) => formatSetting(settings[name])]),
      ...(hasReplicates ? [["models", "number minor", ({ trials }) => String(trials.length)]] : []),
      [metric, "number", ({ value }) => formatFraction(value)], ["validation loss", "number minor", ({ loss }) => formatNumber(loss, 4)],
    ];
    const container = createElement("div", "table"), table = createElement("table");
    table.createTHead().insertRow().append(...columns.map(([title, className]) => createElement("th", className, title)));
    const body = table.createTBody();
    for (const configuration of configurations)
      body.insertRow().append(...columns.map(([, className, text], index) => createElement(index ? "td" : "th", className, text(configuration))));
    container.append(table);
    return container;
  }
}

const stoppedStates = ["diverged", "failed", "cancelled"];

// The validation metric of each trial, or of each configuration of a cross-validation, over a horizontal axis. Trials without a model are in a row below the plot.
// `axis` has `coordinateOf(trial)`, which is `undefined` if a trial has no position, `makeScale(values, start, end, context)`, and optionally `showsRecord`.
const makeSearchPlot = (experiment, axis, width) => {
  const leaderboard = leaderboardOf(experiment.name), values = leaderboard?.means ?? leaderboard?.values;
  const points = dashboard.trials.filter((trial) => trial.experiment === experiment.name)
    .map((trial) => ({ trial, position: axis.coordinateOf(trial), value: values?.[trial.id] }))
    .filter(({ trial, position, value }) => isNumber(position) && (isNumber(value) || trial.state === "running" || stoppedStates.includes(trial.state)));
  if (!leaderboard || points.length === 0) return null;
  const models = points.filter(({ value }) => isNumber(value)), others = points.filter(({ value }) => !isNumber(value));
  const winners = new Set(leaderboard.configurations[0]?.trials), height = 228, bottom = height - 22, otherRow = bottom - 7;
  const summary = `${leaderboard.metric} of ${formatCount(models.length, leaderboard.means ? "configuration" : "model")}, ${formatCount(others.length, "trial")} without a model`;
  return { height, summary, draw: (context, marks) => {
    // All plots of an experiment have the same vertical axis.
    const yScale = new Scale(Object.values(values), bottom - 22, 26);
    const left = drawVerticalAxis(context, yScale, width);
    context.textAlign = "left";
    context.fillText(leaderboard.metric + (leaderboard.means ? ", mean of the folds" : ""), 0, 11);
    const xScale = axis.makeScale(points.map(({ position }) => position), left + 10, width - 12, context);
    drawHorizontalAxis(context, xScale, xScale.slotWidth ? [] : [[26, bottom]], bottom, width);
    for (const point of points) [point.x, point.y] = [xScale.position(point.position), isNumber(point.value) ? yScale.position(point.value) : otherRow];
    if (xScale.slotWidth)
      for (const column of Map.groupBy(points, ({ position }) => position).values())
        beeswarmOffsets(column.map(({ y }) => y), 7, Math.min(0.36 * xScale.slotWidth, 50)).forEach((offset, index) => { column[index].x += offset; });
    if (axis.showsRecord) drawRecord(context, models.filter(({ trial }) => trial.state === "done"), xScale.end);
    const colors = new Map(experiment.arms.map((arm) => [arm.name, armColor(arm)]));
    const [runningColor, failedColor, cancelledColor, textColor] = ["--running", "--error", "--neutral", "--text"].map(themeColor);
    context.lineWidth = 1.4;
    for (const { trial, x, y, value } of points) {
      if (isNumber(value)) {
        [context.fillStyle, context.strokeStyle, context.globalAlpha] = [colors.get(trial.arm), colors.get(trial.arm), 0.75];
        drawCircle(context, x, y, 3.2, trial.state === "done");
        context.globalAlpha = 1;
      } else if (trial.state === "running") {
        context.fillStyle = runningColor;
        context.fill(new Path2D(`M${x} ${y - 4}l4 8h-8z`));
      } else {
        context.strokeStyle = trial.state === "cancelled" ? cancelledColor : failedColor;
        context.stroke(new Path2D(`M${x - 3} ${y - 3}l6 6m0 -6l-6 6`));
      }
      const settings = experiment.settings.filter(({ name }) => name in trial.settings)
        .map(({ name, title }) => `\n${title} ${formatSetting(trial.settings[name])}`).join("");
      marks.push({ x, y, trial: trial.id, text: `${trial.id}: ${isNumber(value) ? formatFraction(value) : trial.state}${settings}` });
    }
    context.strokeStyle = textColor;
    for (const { trial, x, y } of models) if (winners.has(trial.id)) drawCircle(context, x, y, 6, false);
  } };
};

// Draws the highest value so far as steps, from the left to the pixel `end`.
const drawRecord = (context, points, end) => {
  const steps = [];
  for (const { x, y } of [...points].sort((a, b) => a.x - b.x || a.y - b.y)) {
    const record = steps.at(-1)?.[1] ?? Infinity;
    if (y < record) steps.push(...(steps.length ? [[x, record]] : []), [x, y]);
  }
  if (steps.length === 0) return;
  [context.strokeStyle, context.lineWidth] = [themeColor("--secondary"), 1.4];
  drawLine(context, [...steps, [end, steps.at(-1)[1]]]);
};

const settingAxis = ({ name, spacing, categories, labels }) => ({
  coordinateOf: ({ settings }) => (settings[name] === undefined ? undefined : spacing === "categories" ? categories.indexOf(settings[name]) : Number(settings[name])),
  makeScale: (values, start, end, context) => (spacing === "categories" ? new CategoryScale(labels, start, end, context)
    : spacing === "logarithmic" ? new LogScale(values, start, end) : new Scale(values, start, end)),
});

const historyAxis = {
  coordinateOf: (trial) => trial.replicate,
  makeScale: (values, start, end) => new Scale(values, start, end, { isInteger: true, intervals: 6 }),
  showsRecord: true,
};

// A chart per swept setting. A search in ranges also gets one of its history.
const makeSearchCharts = (experiment) => {
  const makeChart = (title, axis) => new Chart(title, (width) => makeSearchPlot(experiment, axis, width));
  const hasHistory = experiment.is_search && experiment.settings.some(({ spacing }) => spacing !== "categories");
  return [
    ...(hasHistory ? [makeChart("By trial (line: best so far)", historyAxis)] : []),
    ...experiment.settings.map((setting) => makeChart(`By ${setting.title}${setting.spacing === "logarithmic" ? " (log)" : ""}`, settingAxis(setting))),
  ];
};
