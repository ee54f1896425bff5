/* The last changes of a group's primary: how long each phase took, all on one scale. */
import { el, icon } from '/ui/dom.js';
import { t, word, duration, message, time } from '/ui/text.js';

const SHOWN = 6;
const phases = ['fencing', 'checkpoint', 'stopping', 'promoting', 'restarting'];

function phaseBar(phase, end, whole) {
  const ms = Math.max(0, (phase.ended_ms || end) - phase.started_ms), name = word(phase.phase);
  return el('span', { class: `phase ${phase.phase}`, title: `${name}: ${duration(ms)}\n${message(phase.reason, phase)}`, style: { width: `${100 * ms / whole}%` } });
}

const endOf = (operation, now_ms) => operation.ended_ms || Math.max(now_ms, operation.started_ms);

function row(operation, whole, now_ms) {
  const end = endOf(operation, now_ms), took = end - operation.started_ms, isGood = operation.result === 'ok', isRunning = operation.result === '';
  const label = operation.phases.map(p => `${word(p.phase)} ${duration((p.ended_ms || end) - p.started_ms)}`).join(', ');
  const why = isGood && operation.phases.length ? operation.phases[0] : operation;
  return el('li', { 'data-key': operation.id },
    el('div', { class: 'what' }, icon(isRunning ? 'info' : isGood ? 'ok' : 'critical', isRunning ? t('running') : isGood ? t('ok') : t('failed')),
      el('b', {}, word(operation.kind)), el('span', {}, operation.from === operation.to ? operation.from : `${operation.from} → ${operation.to || '?'}`),
      el('time', {}, time(operation.started_ms))),
    el('div', { class: 'bar', role: 'img', 'aria-label': label }, operation.phases.map(p => phaseBar(p, end, whole)),
      el('span', { class: 'took' }, isRunning ? t('running') : duration(took))),
    el('div', { class: 'why' }, message(why.reason, why)));
}

/* operations: as the API lists them, oldest first; undefined: not known yet. */
export function timeline(operations, now_ms) {
  const shown = (operations || []).filter(o => o.kind !== 'create').slice(-SHOWN).reverse();
  const whole = Math.max(1, ...shown.map(o => endOf(o, now_ms) - o.started_ms)) / 0.86; /* room for the last number */
  const kinds = phases.filter(k => shown.some(o => o.phases.some(p => p.phase === k)));
  return el('section', { class: 'timeline' }, el('h3', {}, t('changes')),
    shown.length === 0 ? el('p', { class: 'faint' }, operations ? t('changesNone') : t('unread')) : [
      el('ul', {}, shown.map(o => row(o, whole, now_ms))),
      el('div', { class: 'legend' }, kinds.map(k => el('span', {}, el('i', { class: `phase ${k}` }), word(k))))]);
}
