// Capacity, throughput, latency and hot keys of a storage cluster, from /api/load. The server decides
// which members stand out (replication/admin/load/summary.c). page.js has the helpers.
'use strict';

const LOAD_POLL_MS = 200; // while the members are being asked

const BEYOND_US = 1e8; // where a chart draws a percentile that exceeds the histograms' last bound

// ---- quantities, as in admin/common/quantities.c; null is a value that was not measured ----

function scaled(value, base, units) {
  const unit = Math.min(units.length - 1, Math.max(0, Math.floor(Math.log(value || 1) / Math.log(base) + 1e-9)));
  return [value / base ** unit, units[unit]];
}

function bytesText(bytes) {
  if (bytes === null) return '–';
  const [size, unit] = scaled(bytes, 1024, ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']);
  return `${size.toFixed(unit !== 'B' && size < 100 ? 1 : 0)} ${unit}`;
}

function countText(count) {
  if (count < 10000) return count.toFixed(count > 0 && count < 1 ? 1 : 0);
  const [size, unit] = scaled(Number(count.toPrecision(3)), 1000, ['', 'k', 'M', 'G', 'T']);
  return size.toPrecision(3) + unit;
}

function durationText(us) {
  if (us === null) return '–';
  if (Number(us) === Infinity) return '>10 s';
  return us >= 1e6 ? `${(us / 1e6).toFixed(1)} s` : `${(us / 1000).toFixed((us < 1000) + (us < 10000))} ms`;
}

const keysText = load => (load.keys === null ? 'unknown' : (load.key_count === 'counted' ? '' : '~') + countText(load.keys));

// ---- charts ----

// Returns the labeled values of an axis from 0, in round steps of a unit.
function linearTicks(highest, base) {
  const unit = base ** Math.floor(Math.log(Math.max(highest, 1)) / Math.log(base));
  const rough = Math.max(highest, 3) / unit / 3;
  const step = unit * [1, 2, 5, 10].map(factor => factor * 10 ** Math.floor(Math.log10(rough))).find(round => round >= rough);
  return Array.from({ length: Math.max(1, Math.ceil(highest / step)) + 1 }, (_, index) => index * step);
}

function logTicks(lowest, highest) {
  const first = Math.floor(Math.log10(Math.max(lowest, 10)));
  return Array.from({ length: Math.max(1, Math.ceil(Math.log10(highest)) - first) + 1 }, (_, index) => 10 ** (first + index));
}

const CHARTS = [
  { id: 'capacity', format: bytesText, base: 1024, lines: [['stored_bytes', 'stored', 'stored']] },
  { id: 'throughput', format: countText, base: 10, lines: [['reads_per_s', 'read', 'reads/s'], ['writes_per_s', 'write', 'writes/s'], ['failed_per_s', 'bad', 'failed/s']] },
  { id: 'latency', format: us => durationText(us === BEYOND_US ? Infinity : us), isLog: true,
    lines: [['read_p99_us', 'read', 'read p99'], ['write_p99_us', 'write', 'write p99'], ['read_p50_us', 'read median'], ['write_p50_us', 'write median']] },
];

// A line is interrupted where no member has a value. A lone point still shows, by its round cap.
function linePath(samples, column, x, y, period) {
  return samples.map((sample, index) => {
    const previous = samples[index - 1];
    if (sample[column] === null) return '';
    const at = `${x(sample.time_s).toFixed(1)} ${y(sample[column]).toFixed(1)}`;
    return previous && previous[column] !== null && sample.time_s - previous.time_s <= period ? `L${at}` : `M${at}h0`;
  }).join('');
}

function chartDraw(chart, samples, period, [start, end]) {
  const svg = $(`${chart.id}-chart`);
  const { width, height } = svg.getBoundingClientRect();
  const [left, right, top, bottom] = [62, width - 18, 8, height - 22];
  const values = samples.flatMap(sample => chart.lines.map(([column]) => sample[column])).filter(value => value !== null);
  const ticks = chart.isLog ? logTicks(...(values.length > 0 ? [Math.min(...values), Math.max(...values)] : [100, 10000]))
    : linearTicks(Math.max(0, ...values), chart.base);
  const scale = chart.isLog ? value => Math.log(Math.max(value, ticks[0]) / ticks[0]) : value => value;
  const x = time => left + ((right - left) * (Math.max(time, start) - start)) / (end - start);
  const y = value => bottom - ((bottom - top) * scale(value)) / scale(ticks.at(-1));
  const partial = samples.filter(sample => sample.members < seen.load.reporting).map(({ time_s: time }) => (
    shape('rect', { x: x(time - period), y: top, width: x(time) - x(time - period), height: bottom - top })));
  svg.replaceChildren(...partial, ...ticks.flatMap(tick => [shape('line', { x1: left, x2: right, y1: y(tick), y2: y(tick) }),
    shape('text', { x: left - 6, y: y(tick) + 4, 'text-anchor': 'end' }, tick === 0 ? '0' : chart.format(tick).replace(/\.0+(?!\d)|(?<=\.\d)0/, ''))]),
  ...timeAxis(x, start, end, bottom, width),
  ...chart.lines.map(([column, className]) => shape('path', { d: linePath(samples, column, x, y, period), class: className })));
  svg.onpointermove = event => {
    const distance = sample => Math.abs(x(sample.time_s) - (event.clientX - svg.getBoundingClientRect().left));
    const near = samples.reduce((best, sample) => (distance(sample) < distance(best) ? sample : best), samples[0]);
    $('load-pointer').textContent = !near ? '' : `${new Date(1000 * near.time_s).toLocaleTimeString()}: ${
      chart.lines.filter(line => line[2] && near[line[0]] !== null).map(([column, , name]) => `${name} ${chart.format(near[column])}`).join(', ')}`;
  };
  svg.onpointerleave = () => $('load-pointer').replaceChildren();
  return partial.length > 0;
}

function chartsDraw() {
  const history = seen.load?.history;
  if (!history) return;
  const all = history.samples.map(sample => Object.fromEntries(history.columns.map((column, index) => (
    [column, sample[index] === 'Infinity' ? BEYOND_US : sample[index]]))));
  for (const sample of all) sample.failed_per_s ||= null; // a line at zero would look like an alarm
  const span = timeSpan(all[0]?.time_s ?? seen.nowMs / 1000, all.at(-1)?.time_s ?? seen.nowMs / 1000);
  const isPartial = CHARTS.map(chart => chartDraw(chart, all.filter(sample => sample.time_s >= span[0]), history.period_ms / 1000, span))[0];
  const { reporting, members_count: count } = seen.load;
  patch($('load-note'), [reporting < count && `The totals cover the ${reporting} of ${count} members that report their load.`,
    isPartial && 'Fewer members reported in the shaded periods.'].filter(Boolean).join(' '));
}

// ---- totals and hot keys ----

function totalsDraw(load) {
  const used = usedShare(load);
  const failed = load.reads.failed_per_s + load.writes.failed_per_s;
  pairsDraw($('capacity'), [['stored', bytesText(load.stored_bytes)],
    [used === null ? 'free' : `free of ${bytesText(load.capacity_bytes)}`, bytesText(load.free_bytes)], ['keys', keysText(load)]]);
  pairsDraw($('throughput'), [['reads/s', countText(load.reads.per_s), 'read'], ['writes/s', countText(load.writes.per_s), 'write'],
    ...(failed > 0 ? [['failed/s', countText(failed), 'bad']] : []),
    ['bandwidth', `${bytesText(load.read_bytes_per_s + load.written_bytes_per_s)}/s`]]);
  pairsDraw($('latency'), [['read p99', durationText(load.reads.p99_us), 'read'], ['write p99', durationText(load.writes.p99_us), 'write'],
    ['medians (dashed)', `${durationText(load.reads.p50_us)} / ${durationText(load.writes.p50_us)}`.replace(/ ms(?= .* ms)/, '')]]);
}

function hotKeysDraw(keys) {
  $('hot').hidden = keys.length === 0;
  $('hot-note').hidden = keys.every(key => 'key' in key);
  patch($('hot-keys'), ...keys.map(key => {
    const line = element('li');
    line.append('key' in key ? element('code', `"${key.key}"`) : element('span', 'A key', 'hidden-key'), ' on ', element('strong', key.member),
      `: ${countText(key.operations_per_s)} operations/s (${Math.round((100 * key.writes_per_s) / key.operations_per_s)}% writes), `
      + `${key.percent}% of that member's load`);
    return keyed(`${key.member} ${key.key}`, line);
  }));
}

// Each survey contacts every member, so a hidden tab requests none, and the server sets the pace.
async function loadRefresh() {
  let pause = PERIOD_MS;
  try {
    const load = document.hidden || !seen.topology ? null : await get('/api/load');
    if (load?.is_pending || !seen.topology) {
      pause = LOAD_POLL_MS;
    } else if (load) {
      seen.load = load.is_storage ? { ...load, busiest: Math.max(1, ...load.members.map(member => member.operations_per_s ?? 0)) } : null;
      pause = Math.max(PERIOD_MS, load.refresh_ms ?? 5 * PERIOD_MS);
      $('load').hidden = !seen.load;
      $('load').classList.remove('stale');
      if (seen.load) totalsDraw(load);
      chartsDraw();
      hotKeysDraw(load.hot_keys ?? []);
      membersDraw();
    }
  } catch (error) {
    $('load').classList.add('stale');
    patch($('load-note'), `Cannot refresh the load, so it is stale: ${error.message}`);
  }
  setTimeout(loadRefresh, pause);
}
