/* The status page: asks the API again and again, and shows what it said. */
import { menu } from '/ui/actions.js';
import { ask, sleep, token } from '/ui/api.js';
import { backups, upgrade } from '/ui/backups.js';
import { begin, dismiss, resultList, review } from '/ui/dialog.js';
import { el, icon, patch } from '/ui/dom.js';
import { alertList, diskList, eventList, nodeTable, tiles } from '/ui/panels.js';
import { age, t, word, message, time, languageName, otherLanguage } from '/ui/text.js';
import { timeline } from '/ui/timeline.js';
import { topology } from '/ui/topology.js';
import { findings, healthOf, levelOf, localFindings, markUnknown, tolerance } from '/ui/verdict.js';

const STATUS_MS = 2000, BUSY_MS = 400, TROUBLE_MS = 1000, DETAILS_MS = 15000, EVENT_WAIT_S = 10, EVENTS_SHOWN = 100;
const PATIENCE_MS = 3000; /* an election takes a second or two, and what was known still holds */
const STALE_MS = STATUS_MS + PATIENCE_MS;
const TOKEN_MS = 15000;   /* a node that has just started knows no tokens yet */

/* me: who is signed in and what the routes take. trouble: why there is no news. at: when the leader last answered.
 * skew: the leader's clock less the browser's. The rest is as the API gives it, and null while it is unknown. */
const data = {
  me: null, status: null, store: null, certs: null, nodes: null, operations: {}, events: null, seen: 0, at: 0, skew: null, trouble: null, refused: '',
};

/* --- colours and language --- */

const dark = matchMedia('(prefers-color-scheme: dark)');
const theme = () => localStorage.getItem('mha-theme') || (dark.matches ? 'dark' : 'light');

function dress() {
  document.documentElement.dataset.theme = theme();
  document.documentElement.lang = languageName();
}

const switches = {
  theme: () => localStorage.setItem('mha-theme', theme() === 'dark' ? 'light' : 'dark'),
  language: otherLanguage,
  signOut: () => {
    token.set('');
    location.reload();
  },
};

/* --- what is shown --- */

function header() {
  const { me, status } = data, isDark = theme() === 'dark', language = languageName() === 'en' ? '中文' : 'English';
  const toggle = (key, name, text) => el('button', { type: 'button', 'data-switch': key, title: name, 'aria-label': name }, text);
  return [
    el('h1', {}, 'mha4rdb', status ? el('span', {}, status.cluster) : null),
    el('div', { class: 'who' }, me ? [el('span', {}, t('via', me)), el('span', {}, t('signedIn', { ...me, role: word(me.role) }))] : null),
    el('nav', {}, toggle('language', language, language), toggle('theme', t(isDark ? 'light' : 'dark'), isDark ? '☀' : '☾'),
      token.get() ? toggle('signOut', t('signOut'), t('signOut')) : null),
  ];
}

function signIn() {
  return el('form', { class: 'card sign-in', id: 'sign-in' }, el('h2', {}, t('signIn')), el('p', {}, t('signInText')),
    el('label', { for: 'token' }, t('token')), el('input', { id: 'token', type: 'password', autocomplete: 'off', required: true, spellcheck: 'false' }),
    data.refused ? el('p', { class: 'refused', role: 'alert' }, icon('critical', t('critical')), message(data.refused)) : null, el('button', { class: 'confirm' }, t('signIn')),
    el('p', { class: 'faint' }, t('tokenHint'), el('code', {}, 'mha-shell token add NAME'), t('tokenRoles')));
}

/* Why there is no news; null: there is, or it has not been long. */
const silence = () => data.trouble && Date.now() - data.at > PATIENCE_MS ? data.trouble : null;

/* A tab in the background asks nothing, so the status can be old without any trouble. */
const isOld = () => Boolean(silence()) || Date.now() - data.at > STALE_MS;

/* The leader's time when it sent the status; null: unknown. */
const clusterTime = () => data.skew === null ? null : data.at + data.skew;

function banner(level, title, lines = [], subtitle = null) {
  return el('section', { class: `verdict ${level}`, role: 'status' }, icon(level, t(level)), el('div', {}, el('h2', {}, title),
    subtitle && el('p', {}, subtitle), lines.length ? el('ul', {}, lines.map(p => el('li', { class: p.level }, p.text))) : null));
}

function troubleBanner(trouble) {
  const { status, at } = data, host = location.hostname.replace(/^\[|\]$/g, '');
  const isVip = trouble.status === 0 && status?.vips.some(v => v.address === host);
  const title = isVip ? 'lostVip' : { 0: 'lost', 401: 'refused' }[trouble.status] ?? (trouble.answer.error === 'no_quorum' ? 'noController' : 'noStatus');
  const texts = [message(trouble.message), message(trouble.hint)];
  if (trouble.status === 0 && status) texts.push(t('tryNodes', { addresses: status.nodes.map(n => n.address).filter(a => a !== host).join(', ') || '–' }));
  if (trouble.ownView && status?.seen_by) texts.push(...localFindings(status));
  else if (at) texts.push(t('stale', { time: time(at) }));
  return banner('critical', t(title), texts.filter(Boolean).map(text => ({ level: 'critical', text })));
}

function verdict() {
  const { status, at } = data;
  if (silence()) return troubleBanner(silence());
  if (!status) return banner('info', t('loading'));
  if (isOld()) return banner('info', t('health:unknown'), [], t('stale', { time: time(at) }));
  const health = healthOf(status);
  return banner(levelOf(health), word(health, 'health:'), findings(data), health === 'down' ? null : summary(status));
}

function summary(status) {
  const { nodes, groups } = status;
  const counted = t(['groupsNone', 'groupsOne'][groups.length] || 'groupsCount', { n: groups.length });
  return t('summary', { nodes: t(nodes.length === 1 ? 'nodesOne' : 'nodesCount', { n: nodes.length }), groups: counted, tolerance: tolerance(status) });
}

const engines = { postgresql: 'PostgreSQL', mariadb: 'MariaDB', mysql: 'MySQL', opengauss: 'openGauss', vastbase: 'Vastbase' };

function verification({ last, running } = {}) {
  const lines = [];
  if (running) lines.push(t('verifying', { n: Math.floor(100 * running.bytes / (running.total_bytes || 1)) }));
  if (last) lines.push(t(`verify:${last.result}`, { age: age(1000 * last.age_s) }));
  if (last && last.result !== 'ok') lines.push(...last.findings.slice(0, 3).map(f => `${f.node} ${f.table}: ${message(f.text)}`));
  return lines.length ? el('p', { class: 'faint verify' }, lines.join(' · ')) : null;
}

function groupCard(group, width, { status, me, operations, now_ms }) {
  const health = healthOf(group);
  const activity = group.paused && group.state !== 'stopped' ? t('paused') : group.state !== 'steady' ? word(group.state) : null;
  const distinct = key => [...new Set(group.instances.map(i => i[key]).filter(Boolean))].join(', ');
  const server = `${engines[group.engine] || group.engine} ${distinct('server_version')}`.trim(), port = distinct('port');
  const facts = [server, ...port ? [t('port', { port })] : [], t(group.durability === 'sync' ? 'durabilitySync' : 'durabilityAsync'), t('epoch', { n: group.epoch })];
  if (health !== 'down' && !status.seen_by) facts.push(tolerance(group));
  return el('section', { class: 'card group', 'data-key': `group ${group.name}` },
    el('header', {}, el('h2', {}, group.name), el('span', { class: `pill ${levelOf(health)}` }, word(health, 'health:')),
      activity ? el('span', { class: 'pill busy' }, activity) : null,
      el('span', { class: 'faint' }, facts.join(' · ')), menu(me, 'group', group)),
    group.reason ? el('p', { class: 'reason' }, message(group.reason, group)) : null,
    topology(group, status.vips, width), upgrade(group.backup?.running), verification(group.verify), diskList(group, status),
    backups(group.backup, status.backup_mode, now_ms), timeline(operations[group.name], now_ms));
}

const unknownGroupCard = name => el('section', { class: 'card group', 'data-key': `group ${name}` },
  el('header', {}, el('h2', {}, name), el('span', { class: 'pill info' }, t('health:unknown'))));

function content() {
  if (!data.me) return data.refused === null ? [verdict()] : [signIn()];
  if (!data.status) return [verdict()];
  const room = document.querySelector('.topology'), width = room ? room.clientWidth : 700;
  const view = { ...data, now_ms: clusterTime(), me: isOld() ? { ...data.me, routes: [] } : data.me }; /* no action is decided on an old state */
  const groups = [data.status.groups.map(g => groupCard(g, width, view)), data.status.unknown?.groups.map(unknownGroupCard)];
  const known = el('div', { class: isOld() ? 'known old' : 'known', 'data-key': 'known' }, alertList(view), tiles(view),
    el('div', { class: 'columns' }, el('div', { class: 'left' }, groups, nodeTable(view)), eventList(data.events, data.seen)));
  return [verdict(), resultList(), known].filter(Boolean);
}

function show() {
  dress();
  const hadRoom = document.querySelector('.topology');
  patch(document.getElementById('top'), header());
  patch(document.getElementById('page'), content());
  document.title = data.status ? `${data.status.cluster} – mha4rdb` : 'mha4rdb';
  if (!hadRoom && document.querySelector('.topology')) show(); /* now it is known how wide it may be */
}

/* --- asking --- */

let wake = () => {}, staleTimer;
const isSeen = () => new Promise(go => document.hidden ? document.addEventListener('visibilitychange', go, { once: true }) : go());
const pause = ms => new Promise(go => {
  const timer = setTimeout(go, ms);
  wake = () => (clearTimeout(timer), go());
});

/* Anything that fails is asked for again; only a token that stays refused ends it. */
function failed(failure) {
  if (failure.status !== 401 || Date.now() - data.at < TOKEN_MS) return failure;
  token.set('');
  data.me = null;
  data.refused = failure.message;
  show();
  return failure;
}

const byName = key => (a, b) => a[key].localeCompare(b[key], 'en', { numeric: true });

function keep(status) {
  status.nodes.sort(byName('name')); /* each controller has an order of its own */
  status.groups.forEach(g => g.instances.sort(byName('node')));
  data.status = status;
}

async function askStatus() {
  try {
    keep(await ask('/v1/status'));
    data.at = Date.now();
    data.trouble = null;
    review(data.status);
    clearTimeout(staleTimer);
    staleTimer = setTimeout(show, STALE_MS + 100);
  } catch (failure) {
    data.trouble = failed(failure);
    data.isNews = true; /* a VIP may be answered by another node next */
    if (failure.ownView && silence()) keep(markUnknown(failure.ownView));
  }
}

async function askDetails(me) {
  const take = (path, put) => ask(path).then(put, () => data.isNews = true); /* what is missing comes with the next round; the status tells why */
  await Promise.all([
    take('/v1/routes', r => Object.assign(me, r)), take('/v1/certs', r => data.certs = r), take('/v1/nodes', r => data.nodes = r.nodes),
    take('/v1/store', r => Object.assign(data, { store: r, skew: r.now_ms - Date.now() })),
    ...data.status.groups.map(g => take(`/v1/groups/${g.name}/operations?limit=12`, r => data.operations[g.name] = r.operations))]);
  show();
}

async function followStatus(me) {
  let detailed = 0, details = null; /* they must not hold up the status */
  while (data.me === me) {
    await isSeen();
    await askStatus();
    if (data.me !== me) return;
    show();
    if (!data.trouble && !details && (data.isNews || Date.now() - detailed > DETAILS_MS)) {
      data.isNews = false;
      detailed = Date.now();
      details = askDetails(me).finally(() => details = null);
    }
    await pause(data.trouble ? TROUBLE_MS : data.status.groups.some(g => !['steady', 'stopped'].includes(g.state)) ? BUSY_MS : STATUS_MS);
  }
}

async function followEvents(me) {
  while (data.me === me) {
    await isSeen();
    const last = data.events?.[0]?.id;
    try {
      const { events } = await ask(last ? `/v1/events?after=${last}&wait=${EVENT_WAIT_S}` : '/v1/events?limit=50', { seconds: EVENT_WAIT_S + 5 });
      data.seen = last || Infinity;
      data.events = [...events.reverse(), ...data.events ?? []].slice(0, EVENTS_SHOWN);
      data.isNews ||= events.length > 0;
      wake();
      if (events.length === 0) await sleep(500);
    } catch {
      await sleep(1000);
    }
  }
}

async function start() {
  data.refused = null;
  for (;;) {
    show();
    try {
      data.me = await ask('/v1/routes');
      break;
    } catch (failure) {
      if (failure.status === 401 || failure.status === 403) {
        data.refused = token.get() ? failure.message : '';
        token.set('');
        show();
        return;
      }
      data.trouble = failure;
      await sleep(1000);
    }
  }
  data.trouble = null;
  followStatus(data.me);
  followEvents(data.me);
}

/* --- what people do --- */

document.addEventListener('click', event => {
  const hit = event.target.closest('button');
  for (const open of document.querySelectorAll('details.menu[open]'))
    if (!open.contains(event.target) || hit) open.open = false;
  if (!hit) return;
  hit.closest('details.menu')?.querySelector('summary').focus(); /* where a dialog returns the focus */
  if (hit.dataset.switch) {
    switches[hit.dataset.switch]();
    show();
  } else if (hit.dataset.dismiss) {
    dismiss(hit.dataset.dismiss);
    show();
  } else if (hit.dataset.action) {
    begin(hit.dataset.action, hit.dataset.subject, data.status, () => {
      data.isNews = true;
      show();
      wake();
    });
  }
});

document.addEventListener('keydown', event => {
  if (event.key === 'Escape') document.querySelectorAll('details.menu[open]').forEach(d => d.open = false);
});

document.addEventListener('submit', event => {
  if (event.target.id !== 'sign-in') return;
  event.preventDefault();
  token.set(document.getElementById('token').value.trim());
  start();
});

dark.addEventListener('change', show);
document.addEventListener('visibilitychange', show);
addEventListener('resize', show);
start();
