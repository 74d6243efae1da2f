// The largest tenants of the topics with keys, and the first keys of one tenant.

import { askKeys } from './api.js';
import { command, empty, fill, heading, make, part, table } from './dom.js';
import { UNKNOWN, clock, storedSize, whole } from './format.js';
import { limitCell } from './keys.js';
import { shown } from './records.js';

/** @import { Answer, Tenant, TenantKeys } from './api.js' */
/** @import { Child } from './dom.js' */

/** @type {Tenant[]} */
let tenants = [];
/** @type {{tenant: Tenant, at: number, answer?: Answer<TenantKeys>} | undefined} */
let opened;

/** @type {(tenant: Tenant) => string} */
const idOf = ({ topic, name }) => `${topic} ${name.head}`;

/** @type {(tenant: Tenant) => boolean} */
const isOpen = (tenant) => opened !== undefined && idOf(opened.tenant) === idOf(tenant);

/** @type {(tenant: Tenant) => Child[]} */
function rowOf(tenant) {
  const { topic, name, keyCount, sizeBytes, limitBytes } = tenant;
  const ratio = Number(sizeBytes) / Number(limitBytes);
  return [
    name.size === 0 ? '(no slash)' : make('button', {
      'type': 'button', 'data-tenant': idOf(tenant), 'aria-pressed': `${isOpen(tenant)}`,
    }, make('bdi', {}, shown(name), '/')),
    make('bdi.name', {}, topic), whole(keyCount), storedSize(sizeBytes),
    limitBytes === '0' ? UNKNOWN
      : limitCell({ ratio, text: `${Math.floor(100 * ratio)}% of ${storedSize(limitBytes)}` }),
  ];
}

/** @type {(keys: NonNullable<typeof opened>) => Child[]} */
function keysOf({ tenant, at, answer }) {
  const title = make('p.hint', {}, 'The first keys of ', make('bdi', {}, shown(tenant.name), '/'),
    `, as of ${clock(at)}`);
  if (!answer?.value) return [title, empty(answer?.error ?? 'Loading…')];
  const items = answer.value.entries.map(({ key, value }) =>
    make('li', {}, make('code.key', {}, shown(key)), make('code.value', {}, shown(value))));
  return [title, make('ol.entries', { 'tabindex': 0, 'aria-label': 'Keys' }, items),
    command(answer.value.command)];
}

/** @param {Tenant[]} all */
export function showTenants(all = tenants) {
  tenants = all.toSorted((a, b) => a.topic.localeCompare(b.topic));
  fill(part('#tenants'), tenants.length > 0 && [
    heading('Largest tenants', make('span.hint', {}, 'select one to see its keys')),
    table(['Tenant', 'Topic', '#Keys', '#Memory', '#Limit'], tenants.map(rowOf)),
    ...(opened && tenants.some(isOpen) ? keysOf(opened) : []),
  ]);
}

/** @param {string} id Of a tenant's button. Opens its keys, or closes them if they are open. */
export async function toggleTenant(id) {
  const tenant = tenants.find((one) => idOf(one) === id);
  opened = !tenant || isOpen(tenant) ? undefined : { tenant, at: Date.now() };
  const asked = opened;
  showTenants();
  if (!asked) return;
  asked.answer = await askKeys(asked.tenant.topic, asked.tenant.name.head);
  showTenants();
  if (asked === opened) part('#tenants').lastElementChild?.scrollIntoView({ block: 'nearest' });
}
