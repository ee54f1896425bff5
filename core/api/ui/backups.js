/* A group's restorable ranges, on a scale that ends now. */
import { el } from '/ui/dom.js';
import { t, time } from '/ui/text.js';

const SHOWN = 4;

function rangeRow({ from, to }, start, whole) {
  const style = { 'margin-left': `${100 * (from - start) / whole}%`, width: `${100 * (to - from) / whole}%` };
  return el('div', {}, el('div', { class: 'track' }, el('div', { style })), el('p', { class: 'faint' }, t('restorable', { from: time(from), to: time(to) })));
}

/* backup: the group's member of that name; undefined before `backup init`. */
export function backups(backup, now_ms) {
  if (!backup) return null;
  const ranges = backup.ranges.slice(-SHOWN), start = Math.min(...ranges.map(r => r.from)), lines = [];
  const whole = Math.max(start + 1, now_ms, ...ranges.map(r => r.to)) - start;
  if (backup.listed && ranges.length === 0) lines.push(t('noBackup'));
  if (backup.running) lines.push(`${t(`job:${backup.running.kind}`)}: ${t('running')}`);
  for (const job of Object.values(backup.last)) lines.push(`${t(`job:${job.kind}`)} ${time(job.ended_at)}: ${t(`job:${job.result}`)}`);
  return el('section', { class: 'backups' }, el('h3', {}, t('backups')), ranges.map(r => rangeRow(r, start, whole)), el('p', { class: 'faint' }, lines.join(' · ')));
}
