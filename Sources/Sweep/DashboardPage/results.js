// What wins, training curves and distributions of metrics, per experiment.
"use strict";

// By name of the experiment.
const results = new Map();
const makeResults = () => {
  results.clear();
  byID("results").replaceChildren(...dashboard.study.experiments.map((experiment) => {
    // Several labels have one table, and the charts of each are collapsed.
    const section = createElement(experiment.label ? "details" : "section");
    const title = createElement(experiment.label ? "summary" : "h2", "", `Experiment ${experiment.name}`);
    const legend = createElement("ul", "legend"), grid = createElement("div", "charts");
    const placeholder = createElement("p", "secondary", "No epoch is finished yet.");
    const best = new BestPanel(experiment), searchCharts = makeSearchCharts(experiment), searchGrid = createElement("div", "charts");
    const key = createElement("p", "secondary key", "Ringed: the best configuration. Hollow: pruned or excluded. Below the plot: ▲ running, × diverged, failed or cancelled. "
      + "A click on a point shows its log.");
    key.hidden = true;
    section.append(title, best.element, legend, placeholder);
    section.append(...(experiment.is_search ? [searchGrid, key, grid] : [grid]));
    const result = { experiment, placeholder, best, key, searchCharts, charts: [], trialsByArm: new Map(), trialText: "", searchText: "", legendDots: [] };
    for (const arm of experiment.arms) {
      const item = createElement("li"), dot = createElement("i");
      dot.style.background = armColor(arm);
      result.legendDots.push([dot, arm]);
      item.append(dot, arm.name);
      legend.append(item);
    }
    const addChart = (title, makePlot) => result.charts.push(new Chart(title, makePlot));
    addChart("Validation accuracy by epoch (thick: median)",
      (width) => makeCurvePlot(experiment, (trial) => trial.validation_accuracy, result.trialsByArm, width));
    addChart("Training loss by epoch (thick: median)",
      (width) => makeCurvePlot(experiment, (trial) => trial.training_loss, result.trialsByArm, width, { cutsSpikes: true }));
    addChart("Validation loss by epoch (thick: median)",
      (width) => makeCurvePlot(experiment, (trial) => trial.validation_loss, result.trialsByArm, width, { cutsSpikes: true }));
    for (const metric of experiment.metrics)
      addChart(metric.title, (width) => makeStripPlot(experiment, metric, result.trialsByArm, width));
    grid.append(...result.charts.map((chart) => chart.element));
    (experiment.is_search ? searchGrid : grid).append(...searchCharts.map((chart) => chart.element));
    results.set(experiment.name, result);
    return section;
  }));
};

const drawSearch = (result) => {
  const { experiment, searchCharts } = result, leaderboard = leaderboardOf(experiment.name);
  const trials = dashboard.trials.filter((trial) => trial.experiment === experiment.name).map(({ state, settings }) => [state, settings]);
  const text = JSON.stringify([leaderboard, trials]);
  if (text === result.searchText) return;
  result.searchText = text;
  result.best.draw(leaderboard);
  for (const chart of searchCharts) chart.draw();
  setHidden(result.key, searchCharts.every((chart) => chart.element.hidden));
};

// Draws the charts of each experiment whose results have changed.
const drawResults = () => {
  for (const result of results.values()) {
    drawSearch(result);
    const trials = dashboard.trials.filter((trial) =>
      trial.experiment === result.experiment.name && trial.validation_accuracy.length > 0);
    const text = JSON.stringify(trials);
    if (text === result.trialText) continue;
    result.trialText = text;
    result.trialsByArm = Map.groupBy(trials, (trial) => trial.arm);
    for (const chart of result.charts) chart.draw();
    setHidden(result.placeholder, result.charts.some((chart) => !chart.element.hidden));
  }
};

isDark.addEventListener("change", () => {
  for (const result of results.values()) {
    for (const [dot, arm] of result.legendDots) dot.style.background = armColor(arm);
    for (const chart of [...result.searchCharts, ...result.charts]) chart.draw();
  }
  drawHeatmaps();
});
